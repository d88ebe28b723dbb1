package rules

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// releasedLinks are printed by released binaries, so these pages and headings must not move.
var releasedLinks = []string{"docs/faults.md", "docs/engine/old-events.md#ambiguous-events"}

var (
	codeBlock    = regexp.MustCompile("(?ms)^```.*?^```$")
	codeSpan     = regexp.MustCompile("`[^`\n]*`")
	markdownLink = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	pageInText   = regexp.MustCompile(`\bdocs/[\w/-]+\.md(?:#[\w-]+)?`)
	heading      = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchor  = regexp.MustCompile(`[^\pL\pN _-]`)
)

func TestEveryLinkResolves(t *testing.T) {
	repository := os.DirFS("../../..")
	checked := 0
	err := fs.WalkDir(repository, ".", func(file string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !mayHaveLinks(file) {
			return err
		}
		text, err := fs.ReadFile(repository, file)
		for _, link := range linksOf(file, string(text)) {
			checked++
			if err := resolve(repository, link); err != nil {
				t.Errorf("%s: %v", file, err)
			}
		}
		return err
	})
	if err != nil || checked < 300 {
		t.Fatalf("checked %d links: %v", checked, err)
	}
	for _, link := range releasedLinks {
		if err := resolve(repository, link); err != nil {
			t.Errorf("released binaries print this link: %v", err)
		}
	}
}

func TestTheIndexListsEveryPageOfTheManual(t *testing.T) {
	const index = "docs/README.md"
	repository := os.DirFS("../../..")
	text, err := fs.ReadFile(repository, index)
	if err != nil {
		t.Fatal(err)
	}
	listed := append(linksOf(index, string(text)), index)
	err = fs.WalkDir(repository, "docs", func(file string, _ fs.DirEntry, err error) error {
		if path.Ext(file) == ".md" && !slices.Contains(listed, file) {
			t.Errorf("%s does not list %s", index, file)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestBrokenLinksAreReported(t *testing.T) {
	repository := fstest.MapFS{
		"a/page.md":  {Data: []byte("# FAIL: `w.Go` breaks\n```sh\n# a comment\n```\n")},
		"a/b/sub.go": {},
	}
	for text, wantBroken := range map[string]int{
		"[x](b/sub.go) [x](../a/b) [x](#fail-wgo-breaks)": 0,
		"[x](https://example.com/gone) `f[T](gone)`":      0,
		"[x](gone.md) [x](../page.md)":                    2,
		"[x](page.md#a-comment) [x](#fail)":               2,
	} {
		broken := 0
		for _, link := range linksOf("a/page.md", text) {
			if resolve(repository, link) != nil {
				broken++
			}
		}
		if broken != wantBroken {
			t.Errorf("%s: %d links are broken, want %d", text, broken, wantBroken)
		}
	}
	message := `errors.New("see ` + releasedLinks[1] + `.")`
	if got := linksOf("a/b/sub.go", message); !slices.Equal(got, releasedLinks[1:]) {
		t.Errorf("%s has the links %q", message, got)
	}
}

func mayHaveLinks(file string) bool {
	return isScript(file) || slices.Contains([]string{".md", ".go", ".txt", ".yml", ".yaml", ".sh"}, path.Ext(file))
}

// linksOf returns a file's links within the repository, as paths from its root. Outside Markdown,
// a link is any mention of a page of the manual, as in an error message or a comment.
func linksOf(file, text string) []string {
	if path.Ext(file) != ".md" {
		return pageInText.FindAllString(text, -1)
	}
	prose := codeSpan.ReplaceAllString(codeBlock.ReplaceAllString(text, ""), "")
	var links []string
	for _, target := range captures(markdownLink, prose) {
		switch {
		case strings.Contains(target, "://"):
		case strings.HasPrefix(target, "#"):
			links = append(links, file+target)
		default:
			links = append(links, path.Join(path.Dir(file), target))
		}
	}
	return links
}

// resolve returns an error unless the link's file exists, and has the heading that the link names.
func resolve(repository fs.FS, link string) error {
	file, anchor, hasAnchor := strings.Cut(link, "#")
	if !hasAnchor {
		_, err := fs.Stat(repository, file)
		return err
	}
	text, err := fs.ReadFile(repository, file)
	if err != nil {
		return err
	}
	for _, title := range captures(heading, codeBlock.ReplaceAllString(string(text), "")) {
		if anchorOf(title) == anchor {
			return nil
		}
	}
	return fmt.Errorf("%s has no heading #%s", file, anchor)
}

// anchorOf returns the anchor that GitHub gives a heading.
func anchorOf(title string) string {
	return strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(title), ""), " ", "-")
}

// captures returns the first group of each match.
func captures(pattern *regexp.Regexp, text string) (found []string) {
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		found = append(found, match[1])
	}
	return found
}

func isScript(file string) bool {
	return strings.HasPrefix(file, ".ci/") || strings.HasPrefix(file, ".github/")
}
