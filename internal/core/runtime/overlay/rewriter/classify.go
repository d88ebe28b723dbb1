package main

import (
	"go/ast"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// class says where a variable lives, and when a process initializes it.
type class int

const (
	// foreign variables are not rewritten: those of tests and tools, and embedded files that the
	// package never assigns to.
	foreign class = iota
	// constant variables never change, so all processes share them.
	constant
	// pinned variables must stay shared: assembly or a linkname directive refers to them.
	pinned
	// sentinel errors start with the shared value, so that errors.Is works in a test's checks. Each
	// process has its own variable, since another package or a pointer may assign to it.
	sentinel
	// lazy variables are initialized at a process's first use, which no program can tell.
	lazy
	// eager variables are initialized when a process starts.
	eager
)

// classifier decides the class of each variable of a package.
type classifier struct {
	*source
	accesses
	pointers  *pointers
	classes   map[*types.Var]class
	variables []*types.Var // that are not foreign, in source order
	own       bool         // the package is the user's, not a dependency
}

func classify(s *source) *classifier {
	c := &classifier{source: s, accesses: s.findAccesses(), classes: map[*types.Var]class{}}
	folder := s.folder()
	c.own = !s.std && !s.shared && (!isDependency(folder) || s.pkg.Name() == linkedMain)
	c.pointers = s.followPointers(c.own)
	for o := range c.pointers.written {
		if o.use != nil {
			c.writes[o.use] = true
		}
	}
	pins := s.pinnedNames(folder)
	for _, f := range s.files {
		if !s.shared && !s.sharesFile(f.name) && !isToolFile(f.name) {
			c.declare(f, pins)
		}
	}
	for _, step := range s.info.InitOrder { // dependencies come first
		for _, v := range step.Lhs {
			if c.classes[v] == constant || c.classes[v] == lazy {
				c.classes[v] = c.initialized(v, step)
			}
		}
	}
	return c
}

// declare classifies the variables of a file as if they had no initializer.
func (c *classifier) declare(f *file, pins map[string]bool) {
	for _, declaration := range f.tree.Decls {
		group, is := declaration.(*ast.GenDecl)
		if !is || group.Tok != token.VAR {
			continue
		}
		for _, spec := range group.Specs {
			for _, name := range spec.(*ast.ValueSpec).Names {
				v := c.info.Defs[name].(*types.Var)
				isEmbedded := embedDirectives(group, spec.(*ast.ValueSpec)) != ""
				switch {
				case name.Name == "_", isEmbedded && !c.written[v] && !c.addressed[v], c.only != nil && !slices.Contains(c.only, name.Name):
					continue
				case pins[name.Name] && !c.std:
					c.classes[v] = pinned
				case !v.Exported() && !c.written[v] && !c.addressed[v] && immutable(v.Type(), false):
					c.classes[v] = constant
				default:
					c.classes[v] = lazy
				}
				c.variables = append(c.variables, v)
			}
		}
	}
}

// largeTable is the size, in bytes of source, from which a dependency's table is not copied.
const largeTable = 2048

var errorType = types.Universe.Lookup("error").Type().Underlying().(*types.Interface)

func (c *classifier) initialized(v *types.Var, step *types.Initializer) class {
	if len(step.Lhs) > 1 || !c.pure(step.Rhs, true) {
		return eager
	}
	isError := types.Implements(v.Type(), errorType) && !c.info.Types[step.Rhs].IsNil() && !c.changes(v, step.Rhs)
	_, literal := step.Rhs.(*ast.CompositeLit)
	table := !c.own && literal && step.Rhs.End()-step.Rhs.Pos() > largeTable && immutable(v.Type(), true)
	_, pointer := v.Type().Underlying().(*types.Pointer)
	switch shared := c.classes[v] == constant || (isError || table) && !c.written[v]; {
	case !shared || !c.pure(step.Rhs, false):
		return lazy
	case isError && (v.Exported() || c.addressed[v]) && (pointer || types.IsInterface(v.Type())):
		return sentinel
	}
	return constant
}

// changes reports whether the value of an error variable has state: the package calls a method on
// it that assigns to the receiver, or it starts as an empty list of errors.
func (c *classifier) changes(v *types.Var, initializer ast.Expr) bool {
	if slices.ContainsFunc(c.methods[v], c.pointers.writesReceiver) {
		return true
	}
	pointer, is := v.Type().Underlying().(*types.Pointer)
	if !is {
		return false
	}
	if address, is := initializer.(*ast.UnaryExpr); is {
		if literal, is := address.X.(*ast.CompositeLit); is && len(literal.Elts) > 0 {
			return false
		}
	} else if call, is := initializer.(*ast.CallExpr); !is || c.object(call.Fun) != types.Universe.Lookup("new") {
		return false
	}
	fields, is := pointer.Elem().Underlying().(*types.Struct)
	return is && slices.ContainsFunc(slices.Collect(fields.Fields()), func(f *types.Var) bool {
		list, is := f.Type().Underlying().(*types.Slice)
		return is && types.Implements(list.Elem(), errorType)
	})
}

// immutable reports whether no code can change what a value refers to. With containers, that
// leaves out the elements of slices and maps.
func immutable(t types.Type, containers bool) bool {
	return immutableBelow(t, containers, 0)
}

func immutableBelow(t types.Type, containers bool, depth int) bool {
	const maxDepth = 8 // ends recursive types
	below := func(t types.Type) bool { return depth < maxDepth && immutableBelow(t, containers, depth+1) }
	switch u := t.Underlying().(type) {
	case *types.Basic:
		return u.Kind() != types.UnsafePointer
	case *types.Signature:
		return true
	case *types.Array:
		return below(u.Elem())
	case *types.Slice:
		return containers && below(u.Elem())
	case *types.Map:
		return containers && below(u.Elem())
	case *types.Struct:
		return !slices.ContainsFunc(slices.Collect(u.Fields()), func(f *types.Var) bool { return !below(f.Type()) })
	}
	return slices.Contains([]string{"*regexp.Regexp", "*strings.Replacer", "reflect.Type"}, t.String())
}

// pureFunctions have no side effect, and their result depends only on their arguments.
var pureFunctions = []string{
	"errors.New", "fmt.Errorf", "fmt.Sprintf", "regexp.MustCompile", "strings.NewReplacer",
	"reflect.TypeOf", "reflect.TypeFor", "(reflect.Type).Elem", "sync.OnceFunc", "sync.OnceValue", "sync.OnceValues",
	"github.com/pkg/errors.New", "github.com/pkg/errors.Errorf", "golang.org/x/xerrors.New",
	"google.golang.org/grpc/status.Error", "google.golang.org/grpc/status.Errorf",
}

// pure reports whether an expression gives an equivalent value whenever it is evaluated. Only with
// perProcess may that value hold state: the address of an isolated variable, or a sync.Once.
func (c *classifier) pure(e ast.Expr, perProcess bool) bool {
	all := func(list ...ast.Expr) bool {
		return !slices.ContainsFunc(list, func(e ast.Expr) bool { return !c.pure(e, perProcess) })
	}
	if t := c.info.Types[e]; t.Value != nil || t.IsNil() || t.IsType() {
		return true
	}
	if v := c.packageVariable(e); v != nil {
		if v.Pkg() == c.pkg {
			return c.classes[v] == constant || c.classes[v] == sentinel
		}
		return !c.isolated(v) && !isSetting(v) || v.Pkg().Scope().Lookup(sentinelMark(v)) != nil
	}
	switch e := e.(type) {
	case *ast.FuncLit, *ast.Ident: // a function, a field name, or a parameter of a constructor
		return true
	case *ast.SelectorExpr:
		return c.info.Selections[e] == nil || c.info.Selections[e].Kind() == types.MethodExpr
	case *ast.ParenExpr:
		return all(e.X)
	case *ast.KeyValueExpr:
		return all(e.Key, e.Value)
	case *ast.CompositeLit:
		return all(e.Elts...)
	case *ast.UnaryExpr:
		return e.Op == token.AND && perProcess && c.packageVariable(e.X) != nil || e.Op != token.ARROW && all(e.X)
	case *ast.BinaryExpr:
		return all(e.X, e.Y)
	case *ast.CallExpr:
		return all(e.Args...) && c.pureCallee(ast.Unparen(e.Fun), perProcess)
	}
	return false
}

func (c *classifier) pureCallee(callee ast.Expr, perProcess bool) bool {
	if c.info.Types[callee].IsType() {
		return true
	}
	if instance, is := callee.(*ast.IndexExpr); is {
		callee = instance.X
	}
	switch f := c.object(callee).(type) {
	case *types.Builtin:
		return f.Name() == "make" || f.Name() == "new"
	case *types.Func:
		if f.Signature().Recv() != nil && !c.pure(callee.(*ast.SelectorExpr).X, perProcess) {
			return false
		}
		return slices.Contains(pureFunctions, f.FullName()) && (perProcess || pathOf(f) != "sync") || c.isConstructor(f)
	}
	return false
}

// isConstructor reports whether a function of this package only returns a literal of its arguments,
// as those of sentinel errors do.
func (c *classifier) isConstructor(f *types.Func) bool {
	if f.Pkg() != c.pkg || f.Signature().Recv() != nil {
		return false
	}
	for _, declaration := range c.fileAt(f.Pos()).tree.Decls {
		d, is := declaration.(*ast.FuncDecl)
		if !is || d.Name.Pos() != f.Pos() || d.Body == nil || len(d.Body.List) != 1 {
			continue
		}
		result, is := d.Body.List[0].(*ast.ReturnStmt)
		if !is || len(result.Results) != 1 {
			return false
		}
		for node := range ast.Preorder(result) {
			switch node.(type) {
			case *ast.CallExpr, *ast.FuncLit: // recursion, or a closure with state
				return false
			}
		}
		return c.pure(result.Results[0], false)
	}
	return false
}

// isStream reports whether a variable is os.Stdin, os.Stdout or os.Stderr.
func isStream(v *types.Var) bool { return pathOf(v) == "os" && strings.HasPrefix(v.Name(), "Std") }

// isSetting selects the variables of the standard library that programs assign to. It matters when
// an initializer reads them.
func isSetting(v *types.Var) bool { return isStream(v) || pathOf(v) == "time" && v.Name() == "Local" }

// sentinelMark names the constant that tells other packages of a sentinel.
func sentinelMark(v *types.Var) string { return "SimSentinel_" + v.Name() }

// isolated reports whether uses of a variable go through the runtime. For another package's, the
// export data tells.
func (c *classifier) isolated(v *types.Var) bool {
	if v.Pkg() == c.pkg {
		return c.classes[v] >= pinned
	}
	return v.Pkg().Scope().Lookup(indexName(v)) != nil
}

func (s *source) fileAt(at token.Pos) *file {
	owner := s.set.File(at)
	return s.files[slices.IndexFunc(s.files, func(f *file) bool { return f.token == owner })]
}

var assemblySymbol = regexp.MustCompile(`·(\w+)`)

// pinnedNames returns the names that linkname directives and assembly files refer to.
func (s *source) pinnedNames(folder string) map[string]bool {
	names := map[string]bool{}
	for _, f := range s.files {
		for _, group := range f.tree.Comments {
			for _, comment := range group.List {
				if words := strings.Fields(comment.Text); len(words) > 1 && words[0] == "//go:linkname" {
					names[words[1]] = true
				}
			}
		}
	}
	if s.flag("-symabis") == "" {
		return names
	}
	entries, _ := os.ReadDir(folder) // the assembler has just read these files
	for _, entry := range entries {
		if extension := filepath.Ext(entry.Name()); extension == ".s" || extension == ".h" {
			text, _ := os.ReadFile(filepath.Join(folder, entry.Name()))
			for _, match := range assemblySymbol.FindAllSubmatch(text, -1) {
				names[string(match[1])] = true
			}
		}
	}
	return names
}
