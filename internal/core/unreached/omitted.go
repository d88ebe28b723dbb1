package unreached

// What the source of a workload leaves out. This needs no coverage, and goes by names alone: it may
// overlook an omission, but what it lists does not appear in those files.

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Omissions are the parts of an API that a workload does not use.
type Omissions struct {
	Uncalled []string // exported functions, and the methods of the types that it has
	Unvaried []string // fields of option structs, and functions that return an option
}

// Package is the source of a package, without its tests.
type Package struct {
	Dir     string
	GoFiles []string
}

// Omitted compares the files of a workload with the packages under test. list gets the paths that
// the files import, and "." if they are inside a package, and returns those that are under test.
func Omitted(files []string, list func(paths []string) ([]Package, error)) (o Omissions, err error) {
	use, paths := usage{named: map[string]bool{}, varied: map[string]bool{}}, map[string]bool{}
	tests, err := parse("", files)
	for _, file := range tests {
		if use.add(file); !strings.HasSuffix(file.Name.Name, "_test") {
			paths["."] = true
		}
		for _, spec := range file.Imports {
			path, _ := strconv.Unquote(spec.Path.Value) // the parser has checked it
			paths[path] = true
		}
	}
	if err != nil {
		return o, err
	}
	packages, err := list(slices.Sorted(maps.Keys(paths)))
	for _, p := range packages {
		source, err := parse(p.Dir, p.GoFiles)
		if err != nil {
			return o, err
		}
		o.add(source, use)
	}
	return o, err
}

func parse(folder string, names []string) (files []*ast.File, err error) {
	for _, name := range names {
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(folder, name), nil, parser.SkipObjectResolution|parser.ParseComments)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}

// usage has the names in a workload's source, and those whose value depends on a setting.
type usage struct{ named, varied map[string]bool }

func (u usage) add(file *ast.File) {
	u.varied["Setting"] = true
	varies := func(n ast.Node) bool {
		return slices.ContainsFunc(names(n), func(s string) bool { return u.varied[s] })
	}
	mark := func(all ...string) {
		for _, name := range all {
			u.varied[name] = true
		}
	}
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.Ident:
			u.named[node.Name] = true
		case *ast.KeyValueExpr:
			if varies(node.Value) {
				mark(lastName(node.Key))
			}
		case *ast.AssignStmt:
			for i, left := range node.Lhs {
				if len(node.Lhs) == len(node.Rhs) && varies(node.Rhs[i]) {
					mark(lastName(left))
				}
			}
		case *ast.CallExpr:
			if lastName(node.Fun) == "Setting" { // its values may be options
				mark(slices.DeleteFunc(names(node), func(name string) bool { return !token.IsExported(name) })...)
			} else if slices.ContainsFunc(node.Args, func(e ast.Expr) bool { return varies(e) }) {
				mark(lastName(node.Fun))
			}
		case *ast.IfStmt:
			if varies(node.Cond) {
				mark(names(node.Body)...)
			}
		}
	}
}

// names lists the identifiers below a node, apart from the qualifiers of selectors.
func names(root ast.Node) (all []string) {
	ast.Inspect(root, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.SelectorExpr:
			all = append(all, node.Sel.Name)
			return false
		case *ast.Ident:
			all = append(all, node.Name)
		}
		return true
	})
	return all
}

// lastName returns "Cache" for *lru.Cache[K, V], and "" for an expression without such a name.
func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	case *ast.StarExpr:
		return lastName(e.X)
	case *ast.IndexExpr:
		return lastName(e.X)
	case *ast.IndexListExpr:
		return lastName(e.X)
	}
	return ""
}

// The usual names of a functional option's type, and of a struct of options.
var isOption, isOptions = regexp.MustCompile(`Opt(ion)?(Func)?$`).MatchString, regexp.MustCompile(`(Options|Opts|Config)$`).MatchString

// member is a function, a method or a field.
type member struct {
	owner, name string // owner is "" for a function
	gives       []string
	isField     bool
}

// membersOf gives an embedded field no name.
func membersOf(source []*ast.File) (all []member) {
	results := func(f *ast.FuncType) []string {
		if f.Results == nil {
			return nil
		}
		return names(f.Results)
	}
	for _, file := range source {
		ast.Inspect(file, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.FuncDecl:
				m := member{name: node.Name.Name, gives: results(node.Type)}
				if node.Recv != nil {
					m.owner = lastName(node.Recv.List[0].Type)
				}
				if !strings.Contains(node.Doc.Text(), "Deprecated:") {
					all = append(all, m)
				}
				return false
			case *ast.TypeSpec:
				var fields []*ast.Field
				isStruct := false
				switch t := node.Type.(type) {
				case *ast.StructType:
					fields, isStruct = t.Fields.List, true
				case *ast.InterfaceType:
					fields = t.Methods.List
				}
				for _, field := range fields {
					if len(field.Names) == 0 {
						all = append(all, member{owner: node.Name.Name, gives: []string{lastName(field.Type)}})
					}
					for _, name := range field.Names {
						all = append(all, member{node.Name.Name, name.Name, names(field.Type), isStruct})
					}
				}
			}
			return true
		})
	}
	return all
}

func (o *Omissions) add(source []*ast.File, use usage) {
	members, has := membersOf(source), maps.Clone(use.named) // the types that the workload has a value of
	has[""] = true
	for count := 0; count < len(has); {
		count = len(has)
		for _, m := range members {
			for _, given := range m.gives {
				if has[m.owner] && (m.name == "" || use.named[m.name] && token.IsExported(m.name)) {
					has[given] = true
				}
			}
		}
	}
	for _, m := range members {
		name := source[0].Name.Name + "." + strings.TrimPrefix(m.owner+"."+m.name, ".")
		switch {
		case !has[m.owner] || !token.IsExported(m.name):
		case m.isField && isOptions(m.owner), m.owner == "" && slices.ContainsFunc(m.gives, isOption):
			if !use.varied[m.name] {
				o.Unvaried = append(o.Unvaried, name)
			}
		case !m.isField && !use.named[m.name]:
			o.Uncalled = append(o.Uncalled, name)
		}
	}
}

// String returns a line for each of the two findings.
func (o Omissions) String() string {
	return listing("the workload never calls ", o.Uncalled) + listing("no setting varies ", o.Unvaried)
}
