package overlay

// Linking the main packages that tests name in simtest.Program. Go refuses to import a package
// called main, so the overlay renames it, and adds a test file that imports it.

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/scanner"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// linkedMain is the new name. The rewriter knows it too.
const linkedMain = "fencepostmain"

// listed is a package as go list describes it.
type listed struct {
	ImportPath, Name, Dir                        string
	GoFiles, CgoFiles, TestGoFiles, XTestGoFiles []string
	IgnoredGoFiles                               []string
	DepOnly                                      bool
	Module                                       struct{ Path, Dir string }
}

func (b *build) find(pattern string) (found []listed) {
	// A package that cannot be listed is for go test, or for World.Exec, to report.
	out, _ := b.list("-find", "-json=ImportPath,Name,Dir,GoFiles,CgoFiles,TestGoFiles,XTestGoFiles,Module", pattern)
	for decoder := json.NewDecoder(bytes.NewReader(out)); ; {
		var p listed
		if decoder.Decode(&p) != nil {
			return found
		}
		found = append(found, p)
	}
}

func (b *build) linkPrograms(tested string) error {
	tests, renamed := b.find(tested), map[string]listed{}
	linked := make([][]string, len(tests))
	names := make([][]string, len(tests))
	for i, test := range tests {
		names[i] = b.programNames(test)
		for _, name := range names[i] {
			for _, program := range b.find(name) {
				if program.Name == "main" && program.ImportPath != test.ImportPath {
					renamed[program.ImportPath], linked[i] = program, append(linked[i], program.ImportPath)
				}
			}
		}
	}
	for _, path := range slices.Sorted(maps.Keys(renamed)) {
		if err := b.rename(renamed[path]); err != nil {
			return err
		}
	}
	for i, test := range tests {
		if _, is := renamed[test.ImportPath]; is {
			test.Name = linkedMain
		}
		old := b.addRevisions(test, names[i])
		if len(linked[i]) > 0 {
			if err := b.link(test, linked[i], old); err != nil {
				return err
			}
		}
	}
	return nil
}

var importPath = regexp.MustCompile(`^[a-z0-9-]+(\.[a-z0-9-]+)+(/[\w~-][\w.~-]*)+$`)

// programNames returns the string literals of the package's tests that may be import paths, if the
// tests mention Program and its field Package.
func (b *build) programNames(p listed) (names []string) {
	texts := b.testFiles(p)
	if all := bytes.Join(texts, nil); !bytes.Contains(all, []byte("Program")) || !bytes.Contains(all, []byte("Package")) {
		return nil
	}
	modules := append(b.localModules(p.Module.Dir), p.Module.Path)
	for _, text := range texts {
		tokens := scan(text)
		for _, t := range tokens[endOfImports(tokens):] {
			value, err := strconv.Unquote(t.text)
			inModule := func(module string) bool { return strings.HasPrefix(value+"/", module+"/") }
			ours := slices.ContainsFunc(modules, inModule) && !strings.ContainsAny(value, " \n")
			if err == nil && (ours || importPath.MatchString(value)) && !strings.Contains(value, "...") {
				names = append(names, value)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (b *build) testFiles(p listed) (texts [][]byte) {
	for _, name := range slices.Concat(p.TestGoFiles, p.XTestGoFiles) {
		text, _ := os.ReadFile(b.source(p.Dir, name)) // the compiler reports what is wrong
		texts = append(texts, text)
	}
	return texts
}

// localModules returns the modules of the workspace, and those that a module replaces. Only these
// can have a path without a dot, which importPath does not match.
func (b *build) localModules(folder string) []string {
	workspace, _ := b.list("-m") // go test reports what is wrong
	modules := strings.Fields(string(workspace))
	text, _ := os.ReadFile(filepath.Join(folder, "go.mod"))
	for _, match := range replacedModule.FindAllSubmatch(text, -1) {
		modules = append(modules, string(match[1]))
	}
	return modules
}

var replacedModule = regexp.MustCompile(`(?m)^\s*(?:replace\s+)?"?([^\s"]+)"?(?:\s+v\S+)?\s+=>`)

type lexeme struct {
	kind   token.Token
	text   string
	offset int
}

func scan(text []byte) (tokens []lexeme) {
	var s scanner.Scanner
	file := token.NewFileSet().AddFile("", -1, len(text))
	for s.Init(file, text, nil, 0); ; {
		at, kind, literal := s.Scan()
		if kind == token.EOF {
			return tokens
		}
		tokens = append(tokens, lexeme{kind, literal, file.Offset(at)})
	}
}

func endOfImports(tokens []lexeme) int {
	for i, t := range tokens {
		if t.kind.IsKeyword() && t.kind != token.PACKAGE && t.kind != token.IMPORT {
			return i
		}
	}
	return len(tokens)
}

// rename changes the package clause of a main package and of its tests.
func (b *build) rename(p listed) error {
	folder := p.Dir
	if b.downloaded(folder) {
		root, err := b.editable(p.Module.Path, p.Module.Dir)
		if err != nil {
			return err
		}
		folder = root + strings.TrimPrefix(p.Dir, p.Module.Dir)
	}
	for _, name := range slices.Concat(p.GoFiles, p.CgoFiles, p.TestGoFiles, p.XTestGoFiles) {
		text, err := os.ReadFile(b.source(p.Dir, name))
		if err != nil {
			return err
		}
		tokens := scan(text)
		for i := endOfImports(tokens) - 1; i > 0; i-- {
			switch t, before := tokens[i], tokens[i-1].kind; {
			case before == token.PACKAGE:
				text = slices.Replace(text, t.offset, t.offset+len("main"), []byte(linkedMain)...)
			case t.text == strconv.Quote(p.ImportPath) && before != token.IDENT && before != token.PERIOD:
				text = slices.Insert(text, t.offset, []byte("main ")...) // an external test keeps its name for it
			}
		}
		b.files[filepath.Join(folder, name)] = linkable(filepath.Join(p.Dir, name), text)
	}
	return nil
}

// linkable returns the edited text of a file as the overlay has it. The go command allows
// //go:debug only in package main. The line directive is for errors.
func linkable(file string, text []byte) string {
	source := strings.ReplaceAll(strings.TrimPrefix(string(text), "\ufeff"), "//go:debug ", "// go:debug ")
	return fmt.Sprintf("//line %s:1:1\n%s", file, source)
}

// link adds the test file that imports the programs. It also tells the runtime which packages of
// their modules only they need. That includes the old ones of a revision.
func (b *build) link(test listed, programs, old []string) error {
	isOwn := ".Module.Main"
	for _, program := range programs {
		if module := b.find(program)[0].Module; !b.downloaded(module.Dir) {
			isOwn += fmt.Sprintf(" (eq .Module.Path %q)", module.Path)
		}
	}
	ownPackages := "-f={{if and .Module (or " + isOwn + ")}}{{.ImportPath}}{{end}}"
	needed, err := b.list("-deps", "-test", ownPackages, test.ImportPath)
	if err != nil {
		return err
	}
	added, err := b.list(append([]string{"-deps", ownPackages}, programs...)...)
	if err != nil {
		return err
	}
	const sources = `-f={{if .Module}}{{println .Dir}}{{range .EmbedFiles}}{{printf "%s/%s\n" $.Dir .}}{{end}}{{end}}`
	inputs, err := b.list(append([]string{"-deps", sources}, programs...)...)
	if err != nil {
		return err
	}
	b.inputs = append(append(b.inputs, b.GOMOD), strings.Split(string(inputs), "\n")...)
	imported := strings.Fields(string(needed))
	only := slices.DeleteFunc(slices.Concat(strings.Fields(string(added)), programs, old), func(path string) bool {
		return slices.Contains(imported, path)
	})
	var text strings.Builder
	fmt.Fprintf(&text, "package %s_test\n\nimport _ \"unsafe\"\n", test.Name)
	for _, program := range programs {
		fmt.Fprintf(&text, "import _ %q\n", program)
	}
	fmt.Fprintf(&text, "\n//go:linkname _simProgramsOnly runtime.simProgramsOnly\nvar _simProgramsOnly = %q\n",
		" "+strings.Join(only, " ")+" ")
	b.files[filepath.Join(test.Dir, "fencepost_programs_test.go")] = text.String()
	return nil
}
