package main

// apidiff reports a type that moved to another package as changed, even if an alias keeps its old
// name. Such a type is compared with its new definition instead.

import (
	"fmt"
	"go/types"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

// moves maps the old and the new qualified name of each moved type to one name for both.
type moves map[string]string

// movedTypes also returns the changes to the fields and methods of those types.
func movedTypes(released, current []*types.Package) (moved moves, members []apidiff.Change) {
	moved = moves{}
	renamed := map[*types.TypeName]*types.Named{} // apidiff pairs types by name
	for _, old := range released {
		i := slices.IndexFunc(current, func(p *types.Package) bool { return p.Path() == old.Path() })
		if i < 0 {
			continue
		}
		for _, name := range old.Scope().Names() {
			members = append(members, changedValue(old, current[i], name)...)
			was, isType := old.Scope().Lookup(name).(*types.TypeName)
			target := aliasTarget(current[i], name)
			if !isType || was.IsAlias() || target == nil {
				continue
			}
			moved[old.Path()+"."+name], moved[qualifiedName(target)] = name, name
			if target.Obj().Name() != name {
				renamed[was] = target
				continue
			}
			about := regexp.MustCompile(`^(\(\*)?` + name + `\b`)
			for _, change := range apidiff.Changes(old, target.Obj().Pkg()).Changes {
				if about.MatchString(change.Message) {
					change.Message = "." + strings.TrimPrefix(old.Path(), module) + "." + change.Message
					members = append(members, change)
				}
			}
		}
	}
	return moved, append(members, compareRenamed(renamed, moved)...)
}

// changedValue compares a constant whose type has moved. apidiff stops at the change of type.
func changedValue(old, current *types.Package, name string) []apidiff.Change {
	was, _ := old.Scope().Lookup(name).(*types.Const)
	is, _ := current.Scope().Lookup(name).(*types.Const)
	if was == nil || is == nil || !was.Exported() || was.Type().String() == is.Type().String() || was.Val().ExactString() == is.Val().ExactString() {
		return nil
	}
	return []apidiff.Change{{Message: fmt.Sprintf(".%s.%s: value changed from %s to %s", strings.TrimPrefix(old.Path(), module), name, was.Val(), is.Val())}}
}

func compareRenamed(renamed map[*types.TypeName]*types.Named, moved moves) (changes []apidiff.Change) {
	f := &internalTypes{moved: moved, pairs: map[*types.TypeName]*types.TypeName{}}
	for was, is := range renamed {
		name := "." + strings.TrimPrefix(was.Pkg().Path(), module) + "." + was.Name()
		for _, problem := range f.compareMembers(was.Type(), is) {
			changes = append(changes, apidiff.Change{Message: name + problem})
		}
	}
	return append(changes, f.changes...)
}

// aliasTarget returns the type of another package that p exports under a name, or nil.
func aliasTarget(p *types.Package, name string) *types.Named {
	alias, ok := p.Scope().Lookup(name).(*types.TypeName)
	if !ok || !alias.IsAlias() || !alias.Exported() {
		return nil
	}
	if named, ok := types.Unalias(alias.Type()).(*types.Named); ok && named.Obj().Pkg() != p {
		return named
	}
	return nil
}

var (
	changedType = regexp.MustCompile(`: changed from (.+) to (.+)$`)
	qualified   = regexp.MustCompile(regexp.QuoteMeta(module) + `[\w/]*\.\w+`)
)

// explain reports whether the change consists only of types that moved to another package.
func (m moves) explain(change apidiff.Change) bool {
	message := qualified.ReplaceAllStringFunc(change.Message, func(name string) string {
		if bare, ok := m[name]; ok {
			return bare
		}
		return name
	})
	sides := changedType.FindStringSubmatch(strings.ReplaceAll(message, " any]", "]"))
	if sides == nil || sides[1] != sides[2] {
		return false
	}
	for _, name := range m {
		if strings.Contains(sides[1], name) {
			return true
		}
	}
	return false
}
