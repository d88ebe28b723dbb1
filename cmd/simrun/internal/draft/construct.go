package draft

// How a draft gets the value that it tests.

import (
	"cmp"
	"fmt"
	"go/types"
	"regexp"
	"slices"
	"strings"
)

var (
	// makes matches the name of a constructor, where its result alone does not show that it is one.
	makes     = regexp.MustCompile(`^(New|Open|Build|Create)`)
	zeroWorks = regexp.MustCompile(`\b[Zz]ero\b[^.]*\b(is|are)\s+(an?|empty|ready|valid|usable)\b`)
)

// construct declares the variable subject, and returns its type.
func (g *generator) construct(d *Draft, subject *types.TypeName) (types.Type, error) {
	t, err := instantiate(subject.Type())
	if err != nil {
		return nil, fmt.Errorf("%s needs %w", d.Type, err)
	}
	var missing error
	for _, c := range g.constructors(t) {
		g.databases = nil // those of a constructor that was not chosen
		call, err := g.call(c.name, c.Signature, set)
		if err != nil {
			missing = cmp.Or(missing, fmt.Errorf("%s needs %w", c.name, err))
			continue
		}
		results := c.Results()
		variables := append([]string{"subject"}, slices.Repeat([]string{"_"}, results.Len()-1)...)
		if returnsError(c.Signature) {
			variables[len(variables)-1], call = "err", call+"\nif err != nil {\nreturn err\n}"
		}
		for result := range results.Variables() {
			if _, is := result.Type().(*types.Chan); is {
				d.Skip = c.name + " returns a channel that the test has to serve"
			}
		}
		d.Construct = strings.Join(variables, ", ") + " := " + call
		return pointerTo(results.At(0).Type()), nil
	}
	if fields, is := t.Underlying().(*types.Struct); is && missing == nil && g.worksAsLiteral(subject, fields) {
		d.Construct = "subject := " + g.literal(pointerTo(t), fields, set)
		if !strings.HasSuffix(d.Construct, "{\n}") {
			d.Gaps = append(d.Gaps, d.Type+" has no constructor, so the values of its fields are guesses")
		}
	} else {
		d.Skip = cmp.Or(missing, fmt.Errorf("%s has no constructor", d.Type)).Error()
		d.Construct = "var subject " + g.name(pointerTo(t)) + " // TODO: construct it."
	}
	return pointerTo(t), nil
}

// worksAsLiteral reports whether a struct is meant to be made by its users. Unless its comment
// says so, no other type may hand it out, and it needs fields to set or no private references.
func (g *generator) worksAsLiteral(subject *types.TypeName, fields *types.Struct) bool {
	var hasOptions, hasReferences, handedOut bool
	for f := range fields.Fields() {
		_, isMap := f.Type().Underlying().(*types.Map)
		hasOptions = hasOptions || f.Exported() && !f.Embedded()
		hasReferences = hasReferences || (!f.Exported() || f.Embedded()) && (isMap || isReference(f.Type()))
	}
	scope := subject.Pkg().Scope()
	for _, name := range scope.Names() {
		if other, is := scope.Lookup(name).(*types.TypeName); is && other != subject {
			handedOut = handedOut || slices.ContainsFunc(methodsOf(pointerTo(other.Type())), func(m *types.Func) bool {
				result := resultOf(m.Signature())
				return result != nil && result.Obj() == subject
			})
		}
	}
	return !handedOut && (hasOptions || !hasReferences) || zeroWorks.MatchString(g.docs[subject.Pos()])
}

// isReference reports whether the zero value of a type is a nil that cannot be used.
func isReference(t types.Type) bool {
	switch t.Underlying().(type) {
	case *types.Pointer, *types.Interface, *types.Signature, *types.Chan:
		return true
	}
	return false
}

// resultOf returns the named type that the first result has or points to, or nil.
func resultOf(s *types.Signature) (named *types.Named) {
	if s.Results().Len() > 0 {
		named, _ = types.Unalias(elementOf(s.Results().At(0).Type())).(*types.Named)
	}
	return named
}

type function struct {
	name string // with its package and type arguments, or with the call that makes its receiver
	*types.Signature
}

func (f function) returns(t types.Type) bool {
	result := resultOf(f.Signature)
	return result != nil && types.Identical(result, elementOf(types.Unalias(t)))
}

// constructors lists what returns a t: the functions of its package, then the methods of builders,
// then the functions of the module's other packages.
func (g *generator) constructors(t types.Type) []function {
	all := g.functionsBeside(t)
	for _, f := range slices.Clone(all) {
		if f.Results().Len() != 1 || f.returns(t) {
			continue
		}
		// A value that has to be closed is no builder: the draft would leak it.
		methods := methodsOf(f.Results().At(0).Type())
		if builder, err := g.call(f.name, f.Signature, set); err == nil && closerOf(methods) == nil {
			for _, m := range methods {
				if instance, err := g.instance(builder, m); err == nil && makes.MatchString(m.Name()) {
					all = append(all, instance)
				}
			}
		}
	}
	for _, p := range g.others {
		all = append(all, g.functions(p, slices.DeleteFunc(p.Scope().Names(), func(name string) bool { return !makes.MatchString(name) }))...)
	}
	return slices.DeleteFunc(all, func(f function) bool { return !f.returns(t) })
}

// functionsBeside lists the functions of a type's package, the usual constructors first.
func (g *generator) functionsBeside(t types.Type) []function {
	named, is := types.Unalias(elementOf(t)).(*types.Named)
	if !is || named.Obj().Pkg() == nil {
		return nil
	}
	p, name := named.Obj().Pkg(), named.Obj().Name()
	return g.functions(p, append([]string{"Default" + name, "New" + name, "New", "Open"}, p.Scope().Names()...))
}

// functions lists those of the names that a test may call.
func (g *generator) functions(p *types.Package, names []string) (all []function) {
	for _, name := range names {
		f, is := p.Scope().Lookup(name).(*types.Func)
		if !is || !f.Exported() || strings.Contains(g.docs[f.Pos()], "Deprecated:") {
			continue
		}
		if instance, err := g.instance(g.qualify(p), f); err == nil {
			all = append(all, instance)
		}
	}
	return all
}

// instance returns a function or a method as a draft calls it, with type arguments if it is
// generic. The qualifier is its package or its receiver.
func (g *generator) instance(qualifier string, f *types.Func) (function, error) {
	signature, err := instantiate(f.Type())
	if err != nil {
		return function{}, err
	}
	name := qualifier + "." + f.Name()
	if parameters := f.Signature().TypeParams(); parameters.Len() > 0 {
		var arguments []string
		for _, argument := range typeArguments(parameters) {
			arguments = append(arguments, g.name(argument))
		}
		name += "[" + strings.Join(arguments, ", ") + "]"
	}
	return function{name, signature.(*types.Signature)}, nil
}
