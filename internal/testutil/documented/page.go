package documented

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// Block is a fenced code block of a Markdown page.
type Block struct {
	Page, Language, Text string
}

var fenced = regexp.MustCompile("(?ms)^```(\\w+)\n(.*?)^```$")

// Blocks returns a page's code blocks, in order.
func Blocks(t *testing.T, page string) (all []Block) {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range fenced.FindAllStringSubmatch(string(text), -1) {
		all = append(all, Block{page, match[1], match[2]})
	}
	return all
}

// BlockWith returns the first block of a page that contains part. It fails the test if none does.
func BlockWith(t *testing.T, page, part string) Block {
	t.Helper()
	for _, b := range Blocks(t, page) {
		if strings.Contains(b.Text, part) {
			return b
		}
	}
	t.Fatalf("%s has no block with %q", page, part)
	return Block{}
}

var (
	spaces = regexp.MustCompile(`\s+`)
	// Some pages omit a timeline's step numbers.
	stepNumber = regexp.MustCompile(`^(\d+\.\d{3} s) \d+ `)
)

// ExpectIn fails the test unless the output has all lines of the block, in order. "…" matches
// anything.
func (b Block) ExpectIn(t *testing.T, output string) {
	t.Helper()
	var got []string
	for line := range strings.Lines(output) {
		got = append(got, spaces.ReplaceAllString(strings.TrimSpace(line), " "))
	}
	next := 0
	for line := range strings.Lines(b.Text) {
		if line = spaces.ReplaceAllString(strings.TrimSpace(line), " "); line == "" {
			continue
		}
		want := regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(line), "…", ".*") + "$")
		for next < len(got) && !want.MatchString(got[next]) && !want.MatchString(stepNumber.ReplaceAllString(got[next], "$1 ")) {
			next++
		}
		if next == len(got) {
			t.Fatalf("%s shows a line that is not in the output, or not in this place:\n%s\n\nThe output:\n%s", b.Page, line, output)
		}
		next++
	}
}
