package antithesis

// An assertion that no run reaches makes no call, so only the source shows that it exists.

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
)

// MayBeUnreached reports whether an invariant holds in a program that never evaluates it.
func (c Call) MayBeUnreached() bool { return strings.HasSuffix(c.Function, "Unreachable") }

// Scan lists the invariants with a literal message in packages of the main module. It finds none if
// the test runs outside its source tree.
func Scan(packages []string) (all []Call) {
	info, known := debug.ReadBuildInfo()
	root, err := os.Getwd()
	if !known || err != nil {
		return nil
	}
	for !exists(filepath.Join(root, "go.mod")) && root != filepath.Dir(root) {
		root = filepath.Dir(root)
	}
	for _, name := range packages {
		if folder, own := strings.CutPrefix(name+"/", info.Main.Path+"/"); own {
			files, _ := os.ReadDir(filepath.Join(root, folder))
			for _, file := range files {
				if strings.HasSuffix(file.Name(), ".go") && !strings.HasSuffix(file.Name(), "_test.go") {
					all = append(all, scanFile(filepath.Join(root, folder, file.Name()))...)
				}
			}
		}
	}
	return all
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func scanFile(path string) (all []Call) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, nil, parser.SkipObjectResolution)
	if err != nil {
		return nil // it is not part of the build
	}
	i := slices.IndexFunc(file.Imports, func(spec *ast.ImportSpec) bool { return spec.Path.Value == strconv.Quote(Assert) })
	if i < 0 {
		return nil
	}
	qualifier := "assert"
	if name := file.Imports[i].Name; name != nil {
		qualifier = name.Name
	}
	for node := range ast.Preorder(file) {
		if call, is := node.(*ast.CallExpr); is {
			if function, message := invariantOf(call, qualifier); message != "" {
				site := fmt.Sprintf("%s:%d", filepath.Base(path), positions.Position(call.Pos()).Line)
				all = append(all, Call{Kind: Invariant, Function: "assert." + function, Message: message, Declared: true, Site: site})
			}
		}
	}
	return all
}

// invariantOf relies on the message being the last argument but one.
func invariantOf(call *ast.CallExpr, qualifier string) (function, message string) {
	selector, is := call.Fun.(*ast.SelectorExpr)
	if !is || fmt.Sprint(selector.X) != qualifier || len(call.Args) < 2 {
		return "", ""
	}
	function = selector.Sel.Name
	if literal, is := call.Args[len(call.Args)-2].(*ast.BasicLit); is && (strings.HasPrefix(function, "Always") || function == "Unreachable") {
		message, _ = strconv.Unquote(literal.Value)
	}
	return function, message
}
