package rules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

// modulePath matches a literal that names a library, up to a trailing slash or function.
var modulePath = regexp.MustCompile(`^"([a-z.]+\.(?:com|org|io|net|in|dev)(?:/[\w-]+)*)[/.]?\w*"$`)

func TestTheManualNamesEachLibraryThatTheRuntimeTreatsSpecially(t *testing.T) {
	root := os.DirFS("../../..")
	manual, err := fs.ReadFile(root, "internal/core/runtime/overlay/README.md")
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	err = fs.WalkDir(root, "internal/core", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), "../../../"+name, nil, 0)
		if err != nil {
			return err
		}
		ast.Inspect(file, func(node ast.Node) bool {
			if literal, is := node.(*ast.BasicLit); is && !strings.Contains(literal.Value, "fencepost") {
				if match := modulePath.FindStringSubmatch(literal.Value); match != nil {
					if found++; !strings.Contains(string(manual), "`"+match[1]) {
						t.Errorf("%s names %s: add it to its rule in internal/core/runtime/overlay/README.md", name, match[1])
					}
				}
			}
			_, imported := node.(*ast.ImportSpec)
			return !imported
		})
		return nil
	})
	if err != nil || found == 0 {
		t.Errorf("found %d libraries: %v", found, err)
	}
}
