// Package draft writes the first workload for a type, from its method set.
package draft

import (
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/template"

	"golang.org/x/tools/go/packages"
)

// Draft is a test file. Its strings of code are for the template.
type Draft struct {
	Path, Folder, Test string
	Gaps               []string // what the test leaves out, and why
	Hint               string   // a ready-made test that may suit the type better
	Ops                []Op

	Package, Type, Construct, Close string
	Imports                         []string
	NeedsMain                       bool
	Sequential                      string // why only one goroutine calls
	Skip                            string // why the test cannot run yet
}

// Op is an operation of the workload.
type Op struct{ Name, Body string }

//go:embed test.tmpl
var layout string

// Write creates the test for a target such as "./cache.Cache".
func Write(ctx context.Context, target string) (*Draft, error) {
	p, subject, g, err := load(ctx, target)
	if err != nil {
		return nil, err
	}
	// The rest of the module is slow to load, so it is the last place to look for a constructor.
	// If it does not load, the draft names the missing constructor as a gap.
	if t, _ := instantiate(subject.Type()); t != nil && p.Module != nil && len(g.constructors(t)) == 0 {
		if again, same, wider, err := load(ctx, p.PkgPath+"."+subject.Name(), p.Module.Path+"/..."); err == nil {
			p, subject, g = again, same, wider
		}
	}
	d := &Draft{Folder: ".", Type: p.Name + "." + subject.Name(), Test: "Test" + subject.Name() + "Workload"}
	name := strings.ToLower(subject.Name())
	if here, _ := os.Getwd(); p.Module != nil && p.Module.Main {
		folder, _ := filepath.Rel(here, filepath.Dir(p.GoFiles[0])) // both are absolute
		d.Folder = strings.TrimSuffix("./"+filepath.ToSlash(folder), "/.")
	} else {
		name, d.Test = p.Name+"_"+name, "Test"+strings.ToUpper(p.Name[:1])+p.Name[1:]+d.Test[len("Test"):]
	}
	d.Path = filepath.Join(d.Folder, name+"_workload_test.go")
	if err := cmp.Or(d.fitFolder(), g.fill(d, subject)); err != nil {
		return nil, err
	}
	source, err := d.render(g.imports)
	if err != nil {
		return nil, err
	}
	file, err := os.OpenFile(d.Path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return nil, err
	}
	_, err = file.Write(source)
	return d, errors.Join(err, file.Close())
}

// unfit matches the name of a package that is a program or holds stand-ins.
var unfit = regexp.MustCompile(`^main$|noop|mock|fake|test`)

// load reads the source, since the export data of a newer Go may be unreadable. If more patterns
// follow, the target must have an import path.
func load(ctx context.Context, target string, more ...string) (*packages.Package, *types.TypeName, *generator, error) {
	at := strings.LastIndex(target, ".")
	pattern, name := cmp.Or(target[:max(at, 0)], "."), target[at+1:]
	if !token.IsIdentifier(name) || !token.IsExported(name) {
		return nil, nil, nil, fmt.Errorf("%q must end in an exported type, as in ./cache.Cache", target)
	}
	loaded, err := packages.Load(&packages.Config{Context: ctx, Mode: packages.LoadAllSyntax | packages.NeedModule}, append(more, pattern)...)
	g := newGenerator(loaded)
	if len(more) > 0 {
		loaded = slices.DeleteFunc(loaded, func(p *packages.Package) bool {
			if p.PkgPath != pattern && len(p.Errors) == 0 && !unfit.MatchString(p.Name) && !strings.Contains(p.PkgPath+"/", "/internal/") {
				g.others = append(g.others, p.Types)
			}
			return p.PkgPath != pattern
		})
		slices.SortFunc(g.others, func(a, b *types.Package) int { return cmp.Compare(a.Path(), b.Path()) })
	}
	switch {
	case err != nil:
		return nil, nil, nil, err
	case len(loaded) != 1:
		return nil, nil, nil, fmt.Errorf("%s matches %d packages, but must name one", pattern, len(loaded))
	case len(loaded[0].Errors) > 0:
		return nil, nil, nil, fmt.Errorf("cannot load %s: %s", pattern, loaded[0].Errors[0].Msg)
	case loaded[0].Name == "main":
		return nil, nil, nil, fmt.Errorf("%s is a program, which a test runs with World.Exec", pattern)
	}
	subject, is := loaded[0].Types.Scope().Lookup(name).(*types.TypeName)
	if !is {
		return nil, nil, nil, fmt.Errorf("package %s has no type %s", loaded[0].PkgPath, name)
	}
	return loaded[0], subject, g, nil
}

// fitFolder adapts the draft to the files that it joins.
func (d *Draft) fitFolder() error {
	if _, err := os.Lstat(d.Path); err == nil {
		return fmt.Errorf("%s exists; remove it to get a new draft", d.Path)
	}
	d.Package, d.NeedsMain = "workload_test", true
	entries, err := os.ReadDir(d.Folder)
	for _, entry := range entries {
		path := filepath.Join(d.Folder, entry.Name())
		if filepath.Ext(path) != ".go" {
			continue
		}
		text, _ := os.ReadFile(path) // the go command reports a file that is unreadable or malformed
		file, _ := parser.ParseFile(token.NewFileSet(), path, text, parser.SkipObjectResolution)
		if file.Name.Name == "" || bytes.Contains(text, []byte("//go:build ignore")) {
			continue
		}
		d.Package = strings.TrimSuffix(file.Name.Name, "_test") + "_test"
		for _, declaration := range file.Decls {
			if f, is := declaration.(*ast.FuncDecl); is && f.Name.Name == d.Test {
				return fmt.Errorf("%s has a test named %s already", path, d.Test)
			} else if is && f.Name.Name == "TestMain" {
				if d.NeedsMain = false; !bytes.Contains(text, []byte("simtest.")) {
					d.Gaps = append(d.Gaps, "TestMain in "+path+" must call simtest.Setup first")
				}
			}
		}
	}
	return err
}

// render lays the file out twice: only its text shows which imports it uses.
func (d *Draft) render(imports map[string]string) ([]byte, error) {
	var text bytes.Buffer
	page := template.Must(template.New("").Parse(layout))
	if err := page.Execute(&text, d); err != nil {
		return nil, err
	}
	file, err := parser.ParseFile(token.NewFileSet(), d.Path, text.Bytes(), parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	used := map[string]bool{}
	for node := range ast.Preorder(file) {
		if selector, is := node.(*ast.SelectorExpr); is {
			used[types.ExprString(selector.X)] = true
		}
	}
	var standard, others []string
	for _, path := range slices.Sorted(maps.Keys(imports)) {
		line := strings.TrimPrefix(fmt.Sprintf("%s %q", imports[path], path), filepath.Base(path)+" ")
		if host, _, _ := strings.Cut(path, "/"); used[imports[path]] && strings.Contains(host, ".") {
			others = append(others, line)
		} else if used[imports[path]] {
			standard = append(standard, line)
		}
	}
	d.Imports = slices.Concat(standard, []string{""}, others)
	text.Reset()
	if err := page.Execute(&text, d); err != nil {
		return nil, err
	}
	return format.Source(text.Bytes())
}
