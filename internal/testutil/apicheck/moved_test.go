package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"testing"

	"golang.org/x/exp/apidiff"
)

// build type-checks the packages a and b.
func build(t *testing.T, a, b string) *apidiff.Module {
	base := &baseline{token.NewFileSet(), map[string][]*ast.File{}, map[string]*types.Package{}}
	built := &apidiff.Module{Path: module}
	for _, source := range []string{"package b;" + b, "package a;" + a} {
		file, err := parser.ParseFile(base.positions, "", source, 0)
		if err != nil {
			t.Fatal(err)
		}
		path := module + "/" + file.Name.Name
		base.files[path] = []*ast.File{file}
		p, err := base.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		built.Packages = append(built.Packages, p)
	}
	return built
}

func TestAMoveHidesNoBreak(t *testing.T) {
	const user, whole = "type T = b.T; func F(T) {}", "type T struct{ N int }; func (*T) M() {}"
	for name, now := range map[string]struct{ a, b string }{
		"only moved":       {user, whole},
		"field removed":    {user, "type T struct{}; func (*T) M() {}"},
		"field changed":    {user, "type T struct{ N string }; func (*T) M() {}"},
		"method removed":   {user, "type T struct{ N int }"},
		"kind changed":     {user, "type T int; func (*T) M() {}"},
		"function changed": {"type T = b.T; func F(*T) {}", whole},
		"no alias":         {whole + "; func F(b.T) {}", whole},
	} {
		old, current := build(t, whole+"; func F(T) {}", ""), build(t, `import "`+module+`/b";`+now.a, now.b)
		moved, members := movedTypes(old.Packages, current.Packages)
		broken := slices.DeleteFunc(append(members, apidiff.ModuleChanges(old, current).Changes...),
			func(c apidiff.Change) bool { return c.Compatible || moved.explain(c) })
		if (len(broken) == 0) != (name == "only moved") {
			t.Errorf("%s: incompatible changes: %v", name, broken)
		}
	}
}
