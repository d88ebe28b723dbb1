package main

import (
	"fmt"
	"go/types"
	"slices"
)

func qualifiedName(t *types.Named) string {
	if t.Obj().Pkg() == nil {
		return t.Obj().Name()
	}
	return t.Obj().Pkg().Path() + "." + t.Obj().Name()
}

func typeArguments(t *types.Named) []types.Type { return slices.Collect(t.TypeArgs().Types()) }

// decompose splits an unnamed type into the types that it contains and a description of the rest.
func decompose(t types.Type) (shape string, parts []types.Type) {
	switch t := t.(type) {
	case *types.Basic:
		return types.Typ[t.Kind()].Name(), nil
	case *types.TypeParam:
		return fmt.Sprint("parameter ", t.Index()), nil
	case *types.Pointer:
		return "*", []types.Type{t.Elem()}
	case *types.Slice:
		return "[]", []types.Type{t.Elem()}
	case *types.Array:
		return fmt.Sprint("array ", t.Len()), []types.Type{t.Elem()}
	case *types.Chan:
		return fmt.Sprint("chan ", t.Dir()), []types.Type{t.Elem()}
	case *types.Map:
		return "map", []types.Type{t.Key(), t.Elem()}
	case *types.Signature:
		for _, v := range slices.AppendSeq(slices.Collect(t.Params().Variables()), t.Results().Variables()) {
			parts = append(parts, v.Type())
		}
		return fmt.Sprint("func ", t.Params().Len(), t.Variadic()), parts
	case *types.Struct:
		for field := range t.Fields() {
			shape, parts = shape+" "+field.Name(), append(parts, field.Type())
		}
		return "struct" + shape, parts
	case *types.Interface:
		for method := range t.Methods() {
			shape, parts = shape+" "+method.Name(), append(parts, method.Type())
		}
		return "interface" + shape, parts
	}
	return t.String(), nil
}

// exportedMembers returns the exported fields and methods of t, including promoted ones.
func exportedMembers(t types.Type) (members []types.Object) {
	for _, field := range fields(t, map[*types.Struct]bool{}) {
		if found, _, _ := types.LookupFieldOrMethod(t, true, nil, field.Name()); found == field {
			members = append(members, field)
		}
	}
	if !types.IsInterface(t) {
		t = types.NewPointer(t)
	}
	for method := range types.NewMethodSet(t).Methods() {
		members = append(members, method.Obj())
	}
	return slices.DeleteFunc(members, func(member types.Object) bool { return !member.Exported() })
}

// fields returns the fields of t and of the structs that it embeds.
func fields(t types.Type, seen map[*types.Struct]bool) (all []*types.Var) {
	if pointer, ok := t.Underlying().(*types.Pointer); ok {
		t = pointer.Elem()
	}
	s, ok := t.Underlying().(*types.Struct)
	if !ok || seen[s] {
		return nil
	}
	seen[s] = true
	for field := range s.Fields() {
		if all = append(all, field); field.Embedded() {
			all = append(all, fields(field.Type(), seen)...)
		}
	}
	return all
}
