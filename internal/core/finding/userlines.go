package finding

// The lines of a stack that a user could change.

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
	"sync"

	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// UserLines returns those of the application, from the innermost. If the stack has none, a library
// is under test, or the test itself. Clients of stores and generated code are left out.
func UserLines(stack []uintptr) []Source {
	lines := slices.DeleteFunc(simos.Sources(stack), func(line Source) bool { return isClient(line.Package) || isGenerated(line.Path) })
	own := slices.DeleteFunc(slices.Clone(lines), func(line Source) bool { return line.InTest || IsOfDependency(line) })
	if len(own) > 0 {
		return own
	}
	return lines
}

// IsOfDependency reports whether a line is in the module cache, or is vendored.
func IsOfDependency(line Source) bool {
	return strings.Contains(line.Path, "@v") || strings.Contains(line.Path, "/vendor/")
}

// isClient does not hold for a library that shares its module with a client, as rueidislock does.
func isClient(importPath string) bool {
	within := func(root string) bool { return strings.HasPrefix(importPath+"/", root+"/") }
	return slices.ContainsFunc(clients, within) && !strings.HasSuffix(importPath, "lock")
}

var generated sync.Map // of bool, by path

// isGenerated reports whether a file has Go's standard comment of generated code.
func isGenerated(path string) bool {
	if known, ok := generated.Load(path); ok {
		return known.(bool)
	}
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.PackageClauseOnly|parser.ParseComments)
	is := err == nil && ast.IsGenerated(file)
	generated.Store(path, is)
	return is
}
