//go:build fencepost_integration

package revision

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

func describe(m Moved) string { return fmt.Sprintf("{%v %v}", m.Places, m.Rewritten) }

func TestALineIsFollowedByItsFunctionAndItsStatement(t *testing.T) {
	const before = "package store\n\nfunc A() {\n\tuse(1, 2)\n\tuse(3)\n}\n\nfunc B() {\n\tuse(4)\n}\n"
	const b = "func B() { use(4) }\n"
	for name, c := range map[string]struct {
		changed files
		// The line of the working tree is followed to the revision.
		file string
		line int
		want string
	}{
		"an equal file":  {files{"store/größe.go": before}, "größe.go", 4, "{[{größe.go 4 4}] false}"},
		"a comment":      {files{"store/größe.go": "// New.\n" + before}, "größe.go", 5, "{[{größe.go 4 4}] false}"},
		"a line break":   {files{"store/größe.go": "package store\nfunc A() {\nuse(\n1,\n2,\n)\nuse(3) }\n" + b}, "größe.go", 3, "{[{größe.go 4 4}] false}"},
		"another file":   {files{"store/größe.go": "", "store/b.go": before}, "b.go", 9, "{[{größe.go 9 9}] false}"},
		"another order":  {files{"store/größe.go": "package store\nfunc A() {\nuse(3)\nuse(1, 2)\n}\n" + b}, "größe.go", 3, "{[{größe.go 5 5}] false}"},
		"an added one":   {files{"store/größe.go": "package store\nfunc A() {\nuse(0)\nuse(1, 2)\nuse(3)\n}\n" + b}, "größe.go", 3, "{[] true}"},
		"a changed one":  {files{"store/größe.go": "package store\nfunc A() {\nuse(1, 9)\nuse(3)\n}\nfunc B() {}"}, "größe.go", 3, "{[{größe.go 4 4}] true}"},
		"an extraction":  {files{"store/größe.go": "package store\nfunc A() { use(1, 2); c() }\nfunc c() {\nuse(3)\n}\n" + b}, "größe.go", 4, "{[{größe.go 5 5}] true}"},
		"one of twins":   {files{"store/größe.go": "package store\nfunc A() {\nuse(3)\nuse(3)\n}\n" + b}, "größe.go", 3, "{[{größe.go 4 5}] true}"},
		"a new function": {files{"store/größe.go": "package store\nfunc A() { use(1, 2); use(9) }\nfunc c() {\nuse(8)\n}\n" + b}, "größe.go", 4, "{[] true}"},
	} {
		t.Run(name, func(t *testing.T) {
			inRepository(t)
			write(t, "store/größe.go", before)
			git(t, "add .", commit)
			c.changed.write(t)
			r := openHead(t)
			moved := r.ToRevision(finding.Source{Path: filepath.Join(r.tree, "store", c.file), Line: c.line})
			if got := describe(moved); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

func TestOnlyAFunctionWithOtherStatementsHasChanged(t *testing.T) {
	inRepository(t)
	write(t, "store/store.go", "package store\n\nfunc Put() { Get() } // moved\n\nfunc Get() {\n\tprintln()\n}\n")
	if functions := changeOf(t).Functions; len(functions) != 1 || functions[0].From != 5 || functions[0].To != 7 {
		t.Errorf("want only Get: %+v", functions)
	}
	r := openHead(t)
	for path, want := range map[string]string{
		filepath.Join(r.Root, "store/store.go"): "{[{store.go 3 3}] false}",
		"/a/dependency/store.go":                "{[{store.go 7 7}] false}",
	} {
		if got := describe(r.ToTree(finding.Source{Path: path, Line: 7})); got != want {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
	}
}
