package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// testLine is a "go test" command in the docs.
type testLine struct {
	page, text string
	packages   []string          // folders, as the line names them
	flags      map[string]string // by name, without the hyphen
}

var (
	goTestLine  = regexp.MustCompile("go test ([^`#>\"\n]*)")
	ownFlag     = regexp.MustCompile(`flag\.\w+\("([\w.-]+)"`)
	testedName  = regexp.MustCompile(`(?m)^func ((?:Test|Benchmark|Fuzz)\w+)\(`)
	subtestName = regexp.MustCompile(`\.Run\("([^"]+)"`)
)

// goTestFlags are the flags of "go test" and rapid; true if the flag takes a value.
var goTestFlags = map[string]bool{
	"v": false, "run": true, "bench": true, "fuzz": true, "fuzztime": true, "timeout": true, "count": true, "rapid.checks": true,
}

func documentedTests(t *testing.T) (lines []testLine) {
	t.Helper()
	err := filepath.WalkDir("../..", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".md" {
			return err
		}
		page, err := os.ReadFile(path)
		for _, match := range goTestLine.FindAllSubmatch(page, -1) {
			line := testLine{page: path, text: strings.TrimSpace(string(match[1])), flags: map[string]string{}}
			words := shellWords(strings.TrimSuffix(line.text, "--")) // the end of an HTML comment
			for i := 0; i < len(words); i++ {
				name, isFlag := strings.CutPrefix(words[i], "-")
				switch {
				case strings.HasPrefix(words[i], "./") || words[i] == ".":
					line.packages = append(line.packages, words[i])
				case isFlag && name != "" && i+1 < len(words) && !strings.HasPrefix(words[i+1], "-") &&
					!strings.HasPrefix(words[i+1], "./"):
					i++
					line.flags[name] = words[i]
				case isFlag && name != "":
					line.flags[name] = ""
				}
			}
			lines = append(lines, line)
		}
		return err
	})
	if err != nil || len(lines) < 20 {
		t.Fatalf("%d lines, %v", len(lines), err)
	}
	return lines
}

// testSource concatenates the test files of the line's packages. It is empty if they do not exist,
// as when the page refers to the reader's own code.
func (l testLine) testSource(t *testing.T) string {
	t.Helper()
	var source strings.Builder
	for _, name := range l.packages {
		folder, all := strings.CutSuffix(name, "...")
		base := "../.."
		if name == "." {
			base = filepath.Dir(l.page)
		}
		_ = filepath.WalkDir(filepath.Join(base, folder), func(path string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case entry.IsDir() && !all && path != filepath.Join(base, folder):
				return filepath.SkipDir
			case strings.HasSuffix(path, "_test.go"):
				text, err := os.ReadFile(path)
				source.Write(text)
				return err
			}
			return nil
		})
	}
	return source.String()
}

// TestDocumentedGoTestCommandsAreValid checks that the packages and flags of each documented "go
// test" exist, and that its pattern matches a test.
func TestDocumentedGoTestCommandsAreValid(t *testing.T) {
	for _, line := range documentedTests(t) {
		if len(line.packages) == 0 || slices.Contains(line.packages, "./yours") {
			continue
		}
		source := line.testSource(t)
		if source == "" {
			t.Errorf("%s: go test %s: no tests there", line.page, line.text)
			continue
		}
		var names []string
		for _, found := range slices.Concat(testedName.FindAllStringSubmatch(source, -1), subtestName.FindAllStringSubmatch(source, -1)) {
			names = append(names, found[1])
		}
		var flags []string
		for _, found := range ownFlag.FindAllStringSubmatch(source, -1) {
			flags = append(flags, found[1])
		}
		if strings.Contains(source, "/internal/testutil/golden\"") {
			flags = append(flags, "update")
		}
		for name, value := range line.flags {
			if _, known := goTestFlags[name]; !known && !slices.Contains(flags, name) {
				t.Errorf("%s: go test %s: there is no flag -%s", line.page, line.text, name)
			}
			if name != "run" && name != "bench" && name != "fuzz" || value == "xxx" {
				continue
			}
			first, _, _ := strings.Cut(value, "/")
			pattern, err := regexp.Compile(first)
			if err != nil || !slices.ContainsFunc(names, pattern.MatchString) {
				t.Errorf("%s: go test %s: no test matches %s (%v)", line.page, line.text, value, err)
			}
		}
	}
}
