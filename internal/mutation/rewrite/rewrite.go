// Package rewrite builds any number of mutations into one program. Each process activates at most
// one of them, by an environment variable.
//
// Each mutation gets its own copy of the function that it changes, and the original starts with a
// switch that forwards to the active copy. So mutations can overlap, even in one expression.
package rewrite

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// Mutation is a named set of edits.
type Mutation struct {
	Name  string // the value of Switch that activates it
	Edits []Edit
}

// Edit replaces a range of a file, inside the body of one function.
type Edit struct {
	File       string // slash-separated, from the module's root
	Start, End int    // in bytes
	Text       string
}

// Switch is the environment variable that names the active mutation.
const Switch = "FENCEPOST_MUTATION"

// built is set by the linker in programs that Build makes.
var built string

// Planted returns the name of the active mutation, or "".
func Planted() string {
	if built == "" {
		return ""
	}
	return os.Getenv(Switch)
}

// Replace returns the edit that replaces old, which must occur exactly once in the package's
// non-test files. folder is slash-separated, from the module's root. Further folders, which may be
// glob patterns, count as part of the package.
func Replace(root, folder, old, text string, further ...string) (Edit, error) {
	var paths []string
	for _, pattern := range append([]string{folder}, further...) {
		matches, err := fs.Glob(os.DirFS(root), path.Join(pattern, "*.go"))
		if err != nil {
			return Edit{}, err
		}
		paths = append(paths, matches...)
	}
	edit, times := Edit{}, 0
	for _, file := range paths {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		source, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(file)))
		if err != nil {
			return Edit{}, err
		}
		if n := strings.Count(string(source), old); n > 0 {
			at := strings.Index(string(source), old)
			edit = Edit{File: file, Start: at, End: at + len(old), Text: text}
			times += n
		}
	}
	if times != 1 {
		return Edit{}, fmt.Errorf("the package %s has %q %d times; wanted: once", folder, old, times)
	}
	return edit, nil
}
