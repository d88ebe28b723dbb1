// Package rewrite builds programs in which mistakes are planted: as many as one likes in one build,
// of which each process has none, or the one that it was started with.
//
// A function with a mistake is there twice, as it is and with the mistake. The first one asks at
// its beginning which is wanted. So any number of mistakes can lie in the same function, or in the
// same expression, and none knows of the others.
package rewrite

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Mutation is a mistake.
type Mutation struct {
	Name  string // chooses it, see Switch
	Edits []Edit
}

// Edit replaces a piece of a file. The piece lies in the body of one function.
type Edit struct {
	File       string // by slashes, from the root of the module
	Start, End int    // in bytes
	Text       string
}

// Switch is the environment variable with the name of the mutation that a process has.
const Switch = "FENCEPOST_MUTATION"

// built is set by the linker in programs that Build makes.
var built string

// Planted is the name of the mutation that this process has; "" if it has none.
func Planted() string {
	if built == "" {
		return ""
	}
	return os.Getenv(Switch)
}

// Replace makes the edit that puts the new text in the place of the old one, which must occur
// exactly once in the package: in which file does not matter. Folder is the package's, by slashes,
// from the root of the module.
func Replace(root, folder, old, text string) (Edit, error) {
	paths, err := filepath.Glob(filepath.Join(root, filepath.FromSlash(folder), "*.go"))
	if err != nil {
		return Edit{}, err
	}
	edit, times := Edit{}, 0
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return Edit{}, err
		}
		if n := strings.Count(string(source), old); n > 0 {
			at := strings.Index(string(source), old)
			edit = Edit{File: folder + "/" + filepath.Base(path), Start: at, End: at + len(old), Text: text}
			times += n
		}
	}
	if times != 1 {
		return Edit{}, fmt.Errorf("the package %s has %q %d times; wanted: once", folder, old, times)
	}
	return edit, nil
}
