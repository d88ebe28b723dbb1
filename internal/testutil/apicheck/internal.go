package main

// A program cannot name an internal type, so such a type may move or be renamed. The program can
// still use the exported members of a value that a public signature hands it. apidiff has this the
// wrong way round: it compares the name, and not the members.

import (
	"fmt"
	"go/types"
	"strings"

	"golang.org/x/exp/apidiff"
)

// internalTypes pairs the internal types that two versions of the API have in the same places.
type internalTypes struct {
	moved   moves
	pairs   map[*types.TypeName]*types.TypeName
	changes []apidiff.Change
}

// followInternal adds the reachable internal types to moved, and returns the incompatible changes
// to their exported members.
func followInternal(released, current []*types.Package, moved moves) []apidiff.Change {
	f := &internalTypes{moved: moved, pairs: map[*types.TypeName]*types.TypeName{}}
	byPath := map[string]*types.Package{}
	for _, p := range current {
		byPath[p.Path()] = p
	}
	for _, old := range released {
		for _, name := range old.Scope().Names() {
			if was, p := old.Scope().Lookup(name), byPath[old.Path()]; was.Exported() && p != nil {
				f.visit(was, p.Scope().Lookup(name))
			}
		}
	}
	return f.changes
}

// visit only looks for pairs. apidiff reports the changes to a public declaration itself.
func (f *internalTypes) visit(was, is types.Object) {
	if is == nil {
		return
	}
	f.same(was.Type(), is.Type())
	if _, isType := was.(*types.TypeName); isType {
		f.compareMembers(was.Type(), is.Type())
	}
}

// same reports whether two types are equal but for moves, and pairs the internal types in them.
func (f *internalTypes) same(was, is types.Type) bool {
	was, is = types.Unalias(was), types.Unalias(is)
	if old, ok := was.(*types.Named); ok {
		now, ok := is.(*types.Named)
		return ok && f.sameName(old, now) && f.allSame(typeArguments(old), typeArguments(now))
	}
	oldShape, oldParts := decompose(was)
	shape, parts := decompose(is)
	return oldShape == shape && f.allSame(oldParts, parts)
}

func (f *internalTypes) allSame(was, is []types.Type) bool {
	if len(was) != len(is) {
		return false
	}
	all := true
	for i := range was {
		all = f.same(was[i], is[i]) && all
	}
	return all
}

func (f *internalTypes) sameName(was, is *types.Named) bool {
	from, to := qualifiedName(was), qualifiedName(is)
	if !isInternal(from) || !isInternal(to) {
		return from == to || f.moved[from] != "" && f.moved[from] == f.moved[to]
	}
	// One type must not become two, since a program may pass a value from one place to the other.
	if paired, ok := f.pairs[was.Obj()]; ok {
		return paired == is.Obj()
	}
	f.pairs[was.Obj()] = is.Obj()
	if from != to {
		f.moved[from], f.moved[to] = to, to
	}
	for _, problem := range f.compareMembers(was.Origin(), is.Origin()) {
		f.changes = append(f.changes, apidiff.Change{Message: "." + strings.TrimPrefix(from, module) + problem})
	}
	return true
}

// compareMembers describes what a program could do with the old type and cannot with the new.
func (f *internalTypes) compareMembers(was, is types.Type) (problems []string) {
	if !mayGrow(was.Underlying(), is.Underlying()) && !f.same(was.Underlying(), is.Underlying()) {
		problems = append(problems, fmt.Sprintf(": was %s, is %s", was.Underlying(), is.Underlying()))
	}
	if types.Comparable(was) && !types.Comparable(is) {
		problems = append(problems, ": no longer comparable")
	}
	for _, member := range exportedMembers(was) {
		switch now, _, _ := types.LookupFieldOrMethod(is, true, nil, member.Name()); {
		case now == nil:
			problems = append(problems, "."+member.Name()+": removed")
		case !f.same(member.Type(), now.Type()):
			problems = append(problems, fmt.Sprintf(".%s: was %s, is %s", member.Name(), member.Type(), now.Type()))
		}
	}
	return problems
}

// mayGrow reports whether new members break no program. That holds for a struct, and for an
// interface that no program can implement because its methods mention an internal type.
func mayGrow(was, is types.Type) bool {
	switch was.(type) {
	case *types.Struct:
		_, ok := is.(*types.Struct)
		return ok
	case *types.Interface:
		return types.IsInterface(is) && isInternal(was.String())
	}
	return false
}

// isInternal reports whether a path or a type's description mentions an internal package.
func isInternal(name string) bool {
	return strings.Contains(name, module+"/") && strings.Contains(name, "/internal/")
}
