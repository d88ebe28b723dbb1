package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"strings"
	"testing"
)

// build type-checks the package a, which imports the package b from folder. It returns the public
// ones.
func build(t *testing.T, a, folder, b string) (public []*types.Package) {
	base := &baseline{token.NewFileSet(), map[string][]*ast.File{}, map[string]*types.Package{}}
	if b != "" {
		a = `import "` + module + "/" + folder + `";` + a
	}
	for _, source := range []struct{ folder, text string }{{folder, "package b;" + b}, {"a", "package a;" + a}} {
		file, err := parser.ParseFile(base.positions, "", source.text, 0)
		if err != nil {
			t.Fatal(err)
		}
		path := module + "/" + source.folder
		base.files[path] = []*ast.File{file}
		p, err := base.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		if !isInternal(path) {
			public = append(public, p)
		}
	}
	return public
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
		broken := incompatible(build(t, whole+"; func F(T) {}", "b", ""), build(t, now.a, "b", now.b))
		if (len(broken) == 0) != (name == "only moved") {
			t.Errorf("%s: incompatible changes: %v", name, broken)
		}
	}
}

func TestAMoveWithANewNameHidesNoBreak(t *testing.T) {
	for b, compatible := range map[string]bool{
		"type U struct{ N int }; func (*U) M() {}":    true,
		"type U struct{ N string }; func (*U) M() {}": false,
		"type U struct{ N int }":                      false,
	} {
		released := build(t, "type T struct{ N int }; func (*T) M() {}; func F(T) {}", "b", "")
		if broken := incompatible(released, build(t, "type T = b.U; func F(T) {}", "b", b)); (len(broken) == 0) != compatible {
			t.Errorf("%s: incompatible changes: %v", b, broken)
		}
	}
}

func TestInternalTypesAreComparedByTheirReachableMembers(t *testing.T) {
	const a = "func F() *b.T { return nil }; type S struct{ List []b.T }"
	const b = `type T struct{ N int; hidden int; inner }; type inner struct{ Promoted int }
		func (*T) Next(int) U { return 0 }; type U uint8; func (U) Deep() {}
		func (T) Use(Open, Sealed) {}; type Open interface{ A() }; type Sealed interface{ B(U) }
		type Unreachable struct{ Gone int }`
	for name, c := range map[string]struct {
		edits []string
		want  string
	}{
		"only moved":              {},
		"type renamed":            {edits: []string{"T", "Renamed"}},
		"hidden parts changed":    {edits: []string{"hidden", "other", "Gone", "Other", "inner", "embedded"}},
		"sealed interface grew":   {edits: []string{"B(U)", "B(U); C()"}},
		"sealed interface shrank": {[]string{"B(U)", ""}, "Sealed.B: removed"},
		"open interface grew":     {[]string{"A()", "A(); C()"}, "Open: was"},
		"field renamed":           {[]string{"N int", "M int"}, "T.N: removed"},
		"field changed":           {[]string{"N int", "N string"}, "T.N: was int, is string"},
		"promoted field renamed":  {[]string{"Promoted", "Other"}, "T.Promoted: removed"},
		"method changed":          {[]string{"Next(int)", "Next()"}, "T.Next: was"},
		"indirect method gone":    {[]string{"Deep", "Other"}, "U.Deep: removed"},
		"kind changed":            {[]string{"uint8", "int"}, "U: was uint8, is int"},
		"not comparable":          {[]string{"hidden int", "hidden []int"}, "T: no longer comparable"},
		"signature changed":       {[]string{"*b.T", "[]b.T"}, "F: changed"},
		"one type became two":     {[]string{"[]b.T", "[]b.Unreachable"}, "S.List: changed"},
	} {
		edit := strings.NewReplacer(c.edits...).Replace
		broken := incompatible(build(t, a, "internal/b", b), build(t, edit(a), "internal/layer/b", edit(b)))
		if c.want == "" && len(broken) > 0 || c.want != "" && (len(broken) != 1 || !strings.Contains(broken[0], c.want)) {
			t.Errorf("%s: got %q, want %q", name, broken, c.want)
		}
	}
}

func TestAMoveHidesNoNewValue(t *testing.T) {
	for value, breaks := range map[string]int{"1": 0, "2": 1} {
		moved := build(t, "type T = b.T; const C = b.C", "b", "type T int; const C T = "+value)
		if broken := incompatible(build(t, "type T int; const C T = 1", "b", ""), moved); len(broken) != breaks {
			t.Errorf("%s: incompatible changes: %v", value, broken)
		}
	}
}
