package overlay

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// edit replaces a pattern in a source file. No edit adds a line, so stack traces stay right.
type edit struct {
	pattern string
	text    string // a regexp template
	times   int    // how often the pattern must match; anyTimes for at least once
}

const anyTimes = -1

// replace swaps an anchor for text, in which § stands for the anchor.
func replace(anchor, text string) edit {
	return edit{regexp.QuoteMeta(anchor), strings.ReplaceAll(text, "§", "${0}"), 1}
}

// prologue puts statements at the start of a function, named as in its declaration. The pattern
// begins with a literal, which makes it many times faster than one with ^.
func prologue(function, statements string) edit {
	return edit{`\nfunc ` + regexp.QuoteMeta(function) + `\(.*?\{`, "${0} " + statements + ";", 1}
}

// imports adds an import under a name that the file does not use.
func imports(name, path string) edit {
	return edit{`(?m)^package \w+`, fmt.Sprintf("${0}; import %s %q", name, path), 1}
}

var importRuntime = imports("simrt", "runtime")

func (e edit) repeated(times int) edit {
	e.times = times
	return e
}

// patch returns a file with the edits applied. It refuses source that it does not know.
func patch(root, name string, edits []edit) (string, error) {
	source, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(name)))
	if err != nil {
		return "", err
	}
	text := string(source)
	for _, e := range edits {
		pattern := regexp.MustCompile(e.pattern)
		matches := pattern.FindAllStringSubmatchIndex(text, -1)
		if n := len(matches); n == 0 || n != e.times && e.times != anyTimes {
			return "", fmt.Errorf("%s has changed: %d matches of %#q", name, n, e.pattern)
		}
		edited, end := make([]byte, 0, len(text)), 0
		for _, match := range matches {
			edited, end = pattern.ExpandString(append(edited, text[end:match[0]]...), e.text, text, match), match[1]
		}
		text = string(edited) + text[end:]
	}
	return text, nil
}
