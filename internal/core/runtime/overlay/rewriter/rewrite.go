package main

import (
	"fmt"
	"go/ast"
	"go/types"
	"strings"
)

// linkedMain is the name under which package overlay makes a main package importable.
const linkedMain = "fencepostmain"

// rewriter collects the edits of a package, and the functions that it adds.
type rewriter struct {
	*classifier
	functions int
	steps     []string              // repeat the initialization, in Go's order
	constants []string              // initialize the constant variables
	first     map[*types.Var]string // initializes a lazy variable
}

// rewritePackage returns the arguments with which the compiler builds the rewritten package.
func rewritePackage(c *compilation) (arguments []string, err error) {
	defer func() { // a bug here must not break the build of a test that needs no isolation
		if value := recover(); value != nil {
			err = fmt.Errorf("panic: %v", value)
		}
	}()
	s, err := load(c)
	if err != nil {
		return nil, err
	}
	r := &rewriter{classifier: classify(s), first: map[*types.Var]string{}}
	for _, step := range s.info.InitOrder {
		r.repeatInitializer(step)
	}
	replaced := map[string]string{}
	for _, f := range s.files {
		if isToolFile(f.name) || s.shared && !isTest(f.name) {
			continue
		}
		for _, declaration := range f.tree.Decls {
			r.rewriteDeclaration(f, declaration)
		}
		if len(f.edits) > 0 || f.tail.Len() > 0 {
			replaced[f.name] = f.rewritten()
		}
	}
	return c.arguments(r.generate(), replaced)
}

func (r *rewriter) rewriteDeclaration(f *file, declaration ast.Decl) {
	if group, is := declaration.(*ast.GenDecl); is {
		r.repeatEmbeddings(f, group)
	}
	function, is := declaration.(*ast.FuncDecl)
	if !is {
		// Go's own initialization never runs in a process, so initializers can stay static data.
		ast.Inspect(declaration, func(node ast.Node) bool {
			if e, is := node.(ast.Expr); is && r.info.Types[e].Value != nil {
				return false
			}
			literal, is := node.(*ast.FuncLit)
			if is {
				f.edits = append(f.edits, r.redirect(literal)...)
			}
			return !is
		})
		return
	}
	if function.Body == nil {
		return
	}
	f.edits = append(f.edits, r.redirect(function.Body)...)
	switch name := function.Name; {
	case function.Recv != nil || r.sharesFile(f.name):
	case r.std && name.Name == "simBoot":
		r.steps = append(r.steps, name.Name)
	case name.Name == "init" && r.only == nil:
		step := r.newFunction()
		r.steps = append(r.steps, step)
		f.edits = append(f.edits, edit{name.Pos(), name.End(), fmt.Sprintf("init() { _simInit(%s) }; func %[1]s", step)})
	}
}

func (r *rewriter) newFunction() string {
	r.functions++
	return fmt.Sprint("_init", r.functions)
}

// repeatInitializer adds a function that evaluates an initializer again.
func (r *rewriter) repeatInitializer(step *types.Initializer) {
	f, v := r.fileAt(step.Rhs.Pos()), step.Lhs[0]
	if r.shared || r.sharesFile(f.name) || isToolFile(f.name) {
		return
	}
	add := func(targets ...string) string {
		name, value := r.newFunction(), f.apply(step.Rhs.Pos(), step.Rhs.End(), r.redirect(step.Rhs))
		fmt.Fprintf(&f.tail, "%sfunc %s() { %s = %s }\n", f.lineDirective(step.Rhs.Pos()), name, strings.Join(targets, ", "), value)
		return name
	}
	switch {
	case (r.classes[v] == constant || r.classes[v] == sentinel) && r.own:
		r.constants = append(r.constants, add(v.Name()))
	case r.classes[v] == lazy && !r.setByLinker(v):
		r.first[v] = add(ownCopy(v))
	default:
		needed := v.Name() == "_" && r.only == nil && !r.pure(step.Rhs, true)
		var targets []string
		for _, v := range step.Lhs {
			target := "_"
			if r.classes[v] == eager {
				target, needed = ownCopy(v), true
			}
			targets = append(targets, target)
		}
		if needed {
			r.steps = append(r.steps, add(targets...))
		}
	}
}

// setByLinker reports whether -ldflags=-X can replace the initial value of a lazy variable.
func (r *rewriter) setByLinker(v *types.Var) bool {
	if r.classes[v] != lazy || !types.Identical(v.Type(), types.Typ[types.String]) {
		return false
	}
	for _, step := range r.info.InitOrder {
		if step.Lhs[0] == v {
			return r.info.Types[step.Rhs].Value != nil
		}
	}
	return true
}

// indexName names the variable that holds a variable's index in the runtime's table. It is exported
// with its variable.
func indexName(v *types.Var) string {
	if v.Exported() {
		return "SimIndex_" + v.Name()
	}
	return "_simIndex_" + v.Name()
}

func ownCopy(v *types.Var) string { return fmt.Sprintf("*_simVar(&%s, %s)", v.Name(), indexName(v)) }

// redirect returns the edits that send each use of an isolated variable to the process's copy, and
// each atomic operation to its preemptible twin.
func (r *rewriter) redirect(root ast.Node) (edits []edit) {
	ast.Inspect(root, func(node ast.Node) bool {
		e, is := node.(ast.Expr)
		if !is {
			return true
		}
		selector, _ := e.(*ast.SelectorExpr)
		v := r.packageVariable(e)
		if v == nil {
			if selector != nil && r.isPreemptible(selector) {
				edits = append(edits, insert(selector.Sel.Pos(), "Sim"))
			}
			return r.info.Types[e].Value == nil // len(array) must stay a constant
		}
		if isStream(v) && v.Pkg() != r.pkg {
			accessor := "SimStream"
			if selector != nil {
				accessor = selector.X.(*ast.Ident).Name + "." + accessor
			}
			edits = append(edits, insert(e.Pos(), "(*"+accessor+"(&"), insert(e.End(), "))"))
		} else if r.isolated(v) {
			accessor, index := "_simVar", indexName(v)
			if r.writes[e] {
				accessor = "_simWrite"
			}
			if selector != nil {
				index = selector.X.(*ast.Ident).Name + "." + index
			}
			edits = append(edits, insert(e.Pos(), "(*"+accessor+"(&"), insert(e.End(), ", "+index+"))"))
		}
		return false
	})
	return edits
}

// isPreemptible selects the atomic operations that the overlay cannot patch in place: functions,
// which are intrinsics, and the methods of the generic atomic.Pointer.
func (r *rewriter) isPreemptible(selector *ast.SelectorExpr) bool {
	f, is := r.object(selector).(*types.Func)
	if !is || r.std || pathOf(f) != "sync/atomic" {
		return false
	}
	if qualifier, is := selector.X.(*ast.Ident); is && qualifier.Name == "_cover_atomic_" {
		return false // -cover must not change the schedule
	}
	return f.Signature().Recv() == nil || strings.HasPrefix(f.FullName(), "(*sync/atomic.Pointer[")
}
