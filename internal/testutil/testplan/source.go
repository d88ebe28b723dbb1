package main

// This file finds the tests of every module in the repository.

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/build"
	"go/doc"
	"go/parser"
	"go/token"
	"io"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"
)

const (
	integrationTag = "fencepost_integration"
	// gateFile names the integration tests of the gate: a folder and its tests on each line.
	gateFile = ".ci/gate-tests"
)

// testID names a test as "go test -json" does.
type testID struct{ importPath, name string }

type test struct {
	testID
	folder, module string // relative to the repository
	integration    bool   // it has the tag, or is in a nested module
	otherBuild     bool   // only -race or a further tag builds it
	slowPackage    bool   // its package does more with LONG_TESTS
	inGate         bool
}

// findTests returns the tests that Linux can run, package by package.
func findTests(repository fs.FS) (tests []test, err error) {
	err = fs.WalkDir(repository, ".", func(folder string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		}
		if folder != "." && ignoredFolder.MatchString(entry.Name()) {
			return fs.SkipDir
		}
		found, err := testsIn(repository, folder)
		tests = append(tests, found...)
		return err
	})
	if err != nil {
		return nil, err
	}
	return tests, markGate(repository, tests)
}

var (
	ignoredFolder = regexp.MustCompile(`^([._].*|testdata|node_modules)$`)
	testName      = regexp.MustCompile(`^(Test|Fuzz)([^a-z]|$)`)
	slowImport    = regexp.MustCompile(`/internal/testutil/(long|twins)"`)
)

func testsIn(repository fs.FS, folder string) (tests []test, err error) {
	files, _ := fs.Glob(repository, path.Join(folder, "*_test.go")) // the pattern is valid
	module, importPath := moduleOf(repository, folder)
	slow := false
	for _, file := range files {
		source, err := fs.ReadFile(repository, file)
		if err != nil {
			return nil, err
		}
		usual := builds(file, source, integrationTag)
		if !usual && !builds(file, source, integrationTag, "race", "otherdrivers") {
			continue
		}
		names, err := declaredTests(file, source)
		if err != nil {
			return nil, err
		}
		slow = slow || slowImport.Match(source)
		for _, name := range names {
			tests = append(tests, test{
				testID: testID{importPath, name}, folder: folder, module: module,
				integration: module != "." || !builds(file, source), otherBuild: !usual,
			})
		}
	}
	for i := range tests {
		tests[i].slowPackage = slow || module != "."
	}
	return tests, nil
}

func declaredTests(file string, source []byte) (names []string, err error) {
	parsed, err := parser.ParseFile(token.NewFileSet(), file, source, parser.ParseComments)
	if err != nil {
		return nil, err
	}
	for _, declaration := range parsed.Decls {
		function, ok := declaration.(*ast.FuncDecl)
		if ok && function.Recv == nil && function.Name.Name != "TestMain" && testName.MatchString(function.Name.Name) {
			names = append(names, function.Name.Name)
		}
	}
	for _, example := range doc.Examples(parsed) {
		if example.Output != "" || example.EmptyOutput { // the others are only compiled
			names = append(names, "Example"+example.Name)
		}
	}
	return names, nil
}

// moduleOf returns the folder of a package's module, and the package's import path.
func moduleOf(repository fs.FS, folder string) (module, importPath string) {
	text, err := fs.ReadFile(repository, path.Join(folder, "go.mod"))
	if err == nil || folder == "." {
		return folder, modfile.ModulePath(text)
	}
	module, parent := moduleOf(repository, path.Dir(folder))
	return module, path.Join(parent, path.Base(folder))
}

func builds(file string, source []byte, tags ...string) bool {
	linux := build.Default
	linux.GOOS = "linux"
	linux.GOARCH = "amd64"
	linux.BuildTags = tags
	linux.OpenFile = func(string) (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(source)), nil }
	matches, err := linux.MatchFile(path.Split(file))
	return matches && err == nil
}

// markGate sets inGate. A name that no test has is an error, or a rename would shrink the gate.
func markGate(repository fs.FS, tests []test) error {
	text, err := fs.ReadFile(repository, gateFile)
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		fields := strings.Fields(line)
		if len(fields) == 0 {
			continue
		}
		for _, name := range fields[1:] {
			i := slices.IndexFunc(tests, func(t test) bool { return t.folder == fields[0] && t.name == name })
			if i < 0 {
				return fmt.Errorf("%s: %s has no test %s", gateFile, fields[0], name)
			}
			tests[i].inGate = true
		}
	}
	return nil
}
