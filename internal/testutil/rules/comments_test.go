package rules

import (
	"bufio"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"
)

// widest is how many columns a comment may have, with tabs of 4.
const widest = 100

func TestCommentsAreNoWiderThanAReaderLikes(t *testing.T) {
	files := 0
	err := filepath.WalkDir("../../..", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" {
			return err
		}
		files++
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		lines := bufio.NewScanner(file)
		lines.Buffer(nil, 1<<20)
		output := false // of an example, which is compared
		for number := 1; lines.Scan(); number++ {
			text := strings.TrimSpace(lines.Text())
			output = strings.HasPrefix(text, "// Output:") || output && strings.HasPrefix(text, "//")
			if !output && tooWide(lines.Text()) {
				t.Errorf("%s:%d: a comment is wider than %d columns", path, number, widest)
			}
		}
		return lines.Err()
	})
	if err != nil || files < 100 {
		t.Fatal(files, "files,", err)
	}
}

// tooWide leaves out code in comments, and words that nobody can break.
func tooWide(line string) bool {
	text := strings.TrimLeft(line, "\t")
	columns := utf8.RuneCountInString(text) + 4*(len(line)-len(text))
	prose, comment := strings.CutPrefix(text, "// ")
	return comment && columns > widest && strings.Contains(strings.TrimSpace(prose), " ")
}

func TestTooWide(t *testing.T) {
	long := strings.Repeat("word ", 20)
	for line, want := range map[string]bool{
		"// " + long: true, "\t// " + long[:94]: true, "// " + long[:95]: false, "//\t" + long: false,
		"x := 1 // " + long: false, "// " + strings.Repeat("x", 200): false,
	} {
		if got := tooWide(line); got != want {
			t.Errorf("%q: %v, want %v", line, got, want)
		}
	}
}
