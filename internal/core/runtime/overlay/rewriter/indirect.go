package main

// Writes that reach a package variable through a pointer: in a method, in a function that gets it
// as an argument, or through a local copy. The analysis ignores the order of statements.

import (
	"go/ast"
	"go/token"
	"go/types"
	"maps"
	"regexp"
	"slices"
)

// origin is where a pointer has come from: the use of a package variable, or else a parameter.
type origin struct {
	use       ast.Expr
	parameter *types.Var
}

type origins map[origin]bool

// pointers follows the pointers, maps and slices of one package.
type pointers struct {
	*source
	// held has the origins of each local variable, and of the results of each function.
	held    map[types.Object]origins
	written origins
	// methods has the concrete methods of the package, by name.
	methods map[string][]*types.Func
	grew    bool
}

// followPointers reads only the methods of a dependency, whose own variables are never reported.
func (s *source) followPointers(own bool) *pointers {
	p := &pointers{source: s, held: map[types.Object]origins{}, written: origins{}, methods: map[string][]*types.Func{}}
	bodies := map[ast.Node]*types.Func{}
	for _, f := range s.files {
		for _, declaration := range f.tree.Decls {
			switch d, isFunction := declaration.(*ast.FuncDecl); {
			case isFunction && (own || d.Recv != nil):
				bodies[d] = p.declare(d)
			case own: // an initializer may have a function literal
				bodies[declaration] = nil
			}
		}
	}
	for p.grew = true; p.grew; {
		p.grew = false
		for body, function := range bodies {
			for node := range ast.Preorder(body) {
				p.visit(node, function)
			}
		}
	}
	return p
}

func (p *pointers) declare(d *ast.FuncDecl) *types.Func {
	function := p.info.Defs[d.Name].(*types.Func)
	parameters := slices.Collect(function.Signature().Params().Variables())
	if receiver := function.Signature().Recv(); receiver != nil {
		parameters = append(parameters, receiver)
		p.methods[function.Name()] = append(p.methods[function.Name()], function)
	}
	for _, parameter := range parameters {
		p.held[parameter] = origins{{parameter: parameter}: true}
	}
	return function
}

func (p *pointers) visit(node ast.Node, function *types.Func) {
	switch n := node.(type) {
	case *ast.AssignStmt:
		for i, target := range n.Lhs {
			p.add(p.written, p.containing(target))
			p.assign(target, n.Rhs[min(i, len(n.Rhs)-1)])
		}
	case *ast.ValueSpec:
		for i, value := range n.Values {
			p.assign(n.Names[i], value)
		}
	case *ast.RangeStmt:
		p.assign(n.Value, n.X)
	case *ast.IncDecStmt:
		p.add(p.written, p.containing(n.X))
	case *ast.ReturnStmt:
		for _, result := range n.Results {
			uses := maps.Clone(p.of(result))
			maps.DeleteFunc(uses, func(o origin, _ bool) bool { return o.use == nil })
			p.hold(function, uses)
		}
	case *ast.CallExpr:
		p.call(n)
	}
}

func (p *pointers) add(to, more origins) {
	for o := range more {
		p.grew = p.grew || !to[o]
		to[o] = true
	}
}

func (p *pointers) hold(holder types.Object, more origins) {
	if len(more) == 0 {
		return
	}
	if p.held[holder] == nil {
		p.held[holder] = origins{}
	}
	p.add(p.held[holder], more)
}

func (p *pointers) assign(target, value ast.Expr) {
	if name, ok := target.(*ast.Ident); ok && p.info.ObjectOf(name) != nil {
		p.hold(p.info.ObjectOf(name), p.of(value))
	}
}

func (p *pointers) call(call *ast.CallExpr) {
	if operand := p.writtenBy(call); operand != nil {
		p.add(p.written, p.reachedBy(operand))
	}
	callee := p.callee(call)
	if callee == nil {
		return
	}
	selector, isSelected := ast.Unparen(call.Fun).(*ast.SelectorExpr)
	if isSelected && callee.Signature().Recv() != nil {
		if selection := p.info.Selections[selector]; selection == nil || selection.Kind() != types.MethodVal {
			return
		}
		if p.mayWriteReceiver(callee) {
			p.add(p.written, p.reachedBy(selector.X))
		}
	}
	parameters := callee.Signature().Params()
	for i, argument := range call.Args[:min(len(call.Args), parameters.Len())] {
		if p.written[origin{parameter: parameters.At(i)}] || (i == 0 && stdWriter.MatchString(callee.FullName()) && callee.Signature().Recv() == nil) {
			p.add(p.written, p.of(argument))
		}
	}
}

// callee returns nil for a call of a function value, a built-in function or a conversion.
func (p *pointers) callee(call *ast.CallExpr) *types.Func {
	name := ast.Unparen(call.Fun)
	if instance, ok := name.(*ast.IndexExpr); ok {
		name = instance.X
	}
	if function, ok := p.object(name).(*types.Func); ok {
		return function.Origin()
	}
	return nil
}

// stdWriter matches the standard library's writes to a container, which is the receiver or the
// first argument.
var stdWriter = regexp.MustCompile(`^(\(\*(container/list\.List|bytes\.Buffer|strings\.Builder)\)|container/heap|maps)` +
	`\.(Push|Pop|Insert|Remove|Move|Write|Reset|Truncate|Copy|Delete)`)

// writesReceiver takes a concrete method of this package.
func (p *pointers) writesReceiver(method *types.Func) bool {
	return p.written[origin{parameter: method.Origin().Signature().Recv()}]
}

// mayWriteReceiver also takes the methods of other packages, and of this package's interfaces.
func (p *pointers) mayWriteReceiver(method *types.Func) bool {
	if method.Pkg() != p.pkg {
		mark := writerMark(method)
		return mark != "" && (method.Pkg().Scope().Lookup(mark) != nil || stdWriter.MatchString(method.FullName()))
	}
	if types.IsInterface(method.Signature().Recv().Type()) {
		return slices.ContainsFunc(p.methods[method.Name()], p.writesReceiver)
	}
	return p.writesReceiver(method)
}

// writerMark names the constant that tells other packages that a method writes to its receiver. It
// is "" unless both the method and its type are exported.
func writerMark(method *types.Func) string {
	receiver := types.Unalias(method.Signature().Recv().Type())
	if pointer, ok := receiver.(*types.Pointer); ok {
		receiver = types.Unalias(pointer.Elem())
	}
	named, ok := receiver.(*types.Named)
	if !ok || !named.Obj().Exported() || !method.Exported() {
		return ""
	}
	return "SimWrites_" + named.Obj().Name() + "ǀ" + method.Name() // a letter that no name has
}

// writerMarks returns the marks of this package's methods, sorted.
func (p *pointers) writerMarks() (marks []string) {
	for _, methods := range p.methods {
		for _, method := range methods {
			if mark := writerMark(method); mark != "" && p.writesReceiver(method) {
				marks = append(marks, mark)
			}
		}
	}
	slices.Sort(marks)
	return marks
}

// of returns the origins of the memory to which a value points.
func (p *pointers) of(e ast.Expr) origins {
	if t := p.info.TypeOf(e); t == nil {
		return nil
	} else if _, isBasic := t.Underlying().(*types.Basic); isBasic {
		return nil
	}
	if p.packageVariable(e) != nil {
		return origins{{use: e}: true}
	}
	switch e := e.(type) {
	case *ast.Ident:
		return p.heldBy(e)
	case *ast.UnaryExpr:
		if e.Op == token.AND {
			return p.containing(e.X)
		}
	case *ast.TypeAssertExpr:
		return p.of(e.X)
	case *ast.CallExpr:
		if callee := p.callee(e); callee != nil {
			return p.held[callee]
		}
	case *ast.SliceExpr:
		return p.reachedBy(e.X)
	case *ast.ParenExpr, *ast.SelectorExpr, *ast.IndexExpr, *ast.StarExpr:
		return p.of(whole(e))
	}
	return nil
}

// heldBy returns nil for the name of a function, which does not point where its results do.
func (p *pointers) heldBy(name *ast.Ident) origins {
	if variable, ok := p.info.Uses[name].(*types.Var); ok {
		return p.held[variable]
	}
	return nil
}

// containing returns the origins of the memory that an assignment to an expression changes.
func (p *pointers) containing(e ast.Expr) origins {
	if p.packageVariable(e) != nil {
		return origins{{use: e}: true}
	}
	switch e := e.(type) {
	case *ast.ParenExpr:
		return p.containing(e.X)
	case *ast.SelectorExpr, *ast.IndexExpr, *ast.StarExpr:
		return p.reachedBy(whole(e))
	}
	return nil
}

// reachedBy returns the origins of the memory that has the fields or the elements of an operand.
func (p *pointers) reachedBy(operand ast.Expr) origins {
	if t := p.info.TypeOf(operand); t != nil {
		switch t.Underlying().(type) {
		case *types.Struct, *types.Array, *types.Basic:
			return p.containing(operand)
		}
	}
	return p.of(operand)
}
