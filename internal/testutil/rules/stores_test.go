package rules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// ofAStore matches the name of a server, or a piece of SQL. MongoDB is not among them, since the
// journal has the engine's protocol, and neither is SQLite, whose files the core simulates.
var ofAStore = regexp.MustCompile(`(?i:postgres|mysql|mariadb|kafka|\bredis\b)|Redis|^redis[A-Z]|` +
	`(?i:^"(begin|commit|savepoint|merge|multi|40P01 )"$|insert into|delete from|(alter|drop)\W.{0,4}table)`)

// namesClients has the files that know the packages of client libraries.
var namesClients = regexp.MustCompile(`/(finding/library|simos/issuer|rewriter/policy)\.go$`)

// A branch for one store would leave the next without its races or its windows, silently.
func TestTheCoreNamesNoStoreAndParsesNoSQL(t *testing.T) {
	checked := 0
	visit := func(path string, entry fs.DirEntry, err error) error {
		path = filepath.ToSlash(path)
		isSource := strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "test.go") && !strings.Contains(path, "/testdata/")
		if err != nil || !isSource || namesClients.MatchString(path) {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		checked++
		for node := range ast.Preorder(file) {
			var text string
			switch node := node.(type) {
			case *ast.Ident:
				text = node.Name
			case *ast.BasicLit:
				text = node.Value
			}
			if ofAStore.MatchString(text) {
				t.Errorf("%s has %.80s: let the backend say it, in operation.Access or faultspec.Store", path, text)
			}
		}
		return nil
	}
	for _, root := range []string{"../../core", "../../../simtest/servicetest/internal"} {
		if err := filepath.WalkDir(root, visit); err != nil {
			t.Fatal(err)
		}
	}
	if checked == 0 {
		t.Error("no file was checked")
	}
}
