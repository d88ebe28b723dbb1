package simos

// Lines of the user's code as typed records, so that nothing has to parse a printed stack.

import (
	"path"
	"runtime"
	"slices"
	"strings"
)

// Source is a line of the user's code.
type Source struct {
	Path     string // of its file
	Line     int
	Function string // with the last element of its import path
	Package  string `json:",omitempty"` // the import path
	// InTest says that its file is a test's. UnderTest says that it is another file of the tested
	// module, or of a library that a test imports.
	InTest, UnderTest bool `json:",omitempty"`
	// Infrastructure says that the line is not the user's after all, but one of the standard
	// library, gRPC or their like at which a goroutine can be late.
	Infrastructure bool `json:",omitempty"`
}

// testHelpers are the libraries that act for the test which calls them.
var testHelpers = []string{
	"github.com/stretchr/testify/", "github.com/onsi/", "go.uber.org/mock/", "github.com/golang/mock/", "go.uber.org/goleak",
	"github.com/davecgh/go-spew/", "github.com/google/go-cmp/",
}

// functionName drops the folders of a function's import path, and a major version at its end.
func functionName(function string) string {
	folder, name := path.Split(function)
	if rest := strings.TrimLeft(name[min(1, len(name)):], "0123456789"); strings.HasPrefix(name, "v") && strings.HasPrefix(rest, ".") && folder != "" {
		return path.Base(folder) + rest
	}
	return name
}

// SourceOf describes the line of a frame.
func SourceOf(frame runtime.Frame) Source {
	inTest := strings.HasSuffix(frame.File, "_test.go") || hasPrefix(frame.Function, testHelpers) && ofLibrary(frame.Function)
	return Source{
		Path:      frame.File,
		Line:      frame.Line,
		Function:  functionName(frame.Function),
		Package:   packageOf(frame.Function),
		InTest:    inTest,
		UnderTest: !inTest && underTest(frame.Function),
	}
}

// File returns the name of the file, without its folder.
func (s Source) File() string { return path.Base(s.Path) }

// String returns the file and the line, or "" for the zero value.
func (s Source) String() string {
	if s.Line == 0 {
		return ""
	}
	return lineOf(runtime.Frame{File: s.Path, Line: s.Line})
}

// Sources returns the lines of the user's code in a stack, from the innermost.
func Sources(stack []uintptr) (lines []Source) {
	for _, frame := range framesOf(stack) {
		if ofUser(frame) {
			lines = append(lines, SourceOf(frame))
		}
	}
	return lines
}

// Receives reports whether the stack of a visit is in a receive or a select.
func Receives(stack []uintptr) bool {
	return slices.ContainsFunc(stack, func(pc uintptr) bool {
		return hasPrefix(runtime.FuncForPC(pc-1).Name(), []string{"runtime.chanrecv", "runtime.selectgo"})
	})
}

// OfUser reports whether a function in a file is of the code under test, or of its libraries.
func OfUser(function, file string) bool { return ofUser(runtime.Frame{Function: function, File: file}) }
