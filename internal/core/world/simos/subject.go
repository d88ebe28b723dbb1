package simos

// Which code is under test, and which is only its dependency. That goes by the name of a function.
// Its file says nothing: a dependency may be vendored, or copied for the rewriter.

import (
	"runtime/debug"
	"slices"
	"strings"
	"sync"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// mainModule is the path of the test's module, or "" if it is not known. tested begins the names of
// the functions of the package whose tests the binary has. That is the user's code even if it is in
// the standard library.
var mainModule, tested = func() (string, []string) {
	info, known := debug.ReadBuildInfo()
	if !known {
		return "", nil
	}
	if name, is := strings.CutSuffix(info.Path, ".test"); is {
		return info.Main.Path, []string{name + ".", name + "_test."}
	}
	return info.Main.Path, nil
}()

// ofLibrary reports whether a function belongs neither to the test's module nor to a program that
// the test runs.
func ofLibrary(function string) bool {
	ofModule := slices.ContainsFunc([]string{"/", ".", "_test."}, func(next string) bool {
		return strings.HasPrefix(function, mainModule+next)
	})
	programs, _ := subjects()
	return mainModule != "" && !ofModule && !programs[repositoryOf(packageOf(function))]
}

// underTest also holds for a library that a test file imports.
func underTest(function string) bool {
	_, imported := subjects()
	return !ofLibrary(function) || imported[repositoryOf(packageOf(function))]
}

// subjects returns the repositories of the linked programs, and of what test files import.
var subjects = sync.OnceValues(func() (programs, imported map[string]bool) {
	programs, imported = map[string]bool{}, map[string]bool{}
	if hooks.Runtime == nil {
		return programs, imported
	}
	for _, p := range hooks.Runtime.Packages() {
		if p.Main != nil {
			programs[repositoryOf(p.Path)] = true
		}
		for path := range strings.FieldsSeq(p.TestImports) {
			imported[repositoryOf(path)] = true
		}
	}
	return programs, imported
})

// repositoryOf stands in for a package's module, since a test binary does not list its modules.
func repositoryOf(importPath string) string {
	parts, length := strings.Split(importPath, "/"), 2
	switch host := parts[0]; {
	case slices.Contains([]string{"github.com", "gitlab.com", "bitbucket.org", "codeberg.org", "golang.org"}, host):
		length = 3
	case !strings.Contains(host, "."):
		length = 1
	}
	return strings.Join(parts[:min(length, len(parts))], "/")
}
