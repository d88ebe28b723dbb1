package operators

import (
	"go/ast"
	"go/types"
	"path"
	"strconv"
	"strings"
)

// typing is the type information of a file.
type typing struct {
	types *types.Info
	scope *types.Package
	tree  *ast.File
}

// write spells types with the file's import names. It fails if the file lacks an import.
func (t typing) write(all ...types.Type) (texts []string, ok bool) {
	ok = true
	qualifier := func(p *types.Package) string {
		if p == t.scope {
			return ""
		}
		for _, imported := range t.tree.Imports {
			if where, _ := strconv.Unquote(imported.Path.Value); where == p.Path() {
				if imported.Name != nil {
					return imported.Name.Name
				}
				return p.Name()
			}
		}
		ok = false
		return path.Base(p.Path())
	}
	for _, one := range all {
		texts = append(texts, types.TypeString(one, qualifier))
	}
	return texts, ok
}

// called returns the result types of a function call. ok is false for conversions and builtins.
func (t typing) called(e ast.Expr) (returned []types.Type, ok bool) {
	call, isCall := e.(*ast.CallExpr)
	if !isCall || t.types.Types[call.Fun].IsType() || t.types.Types[call.Fun].IsBuiltin() {
		return nil, false
	}
	switch all := t.types.TypeOf(call).(type) {
	case nil:
	case *types.Tuple:
		for variable := range all.Variables() {
			returned = append(returned, variable.Type())
		}
	default:
		returned = append(returned, all)
	}
	return returned, true
}

// calls reports whether the node contains a function call.
func (t typing) calls(node ast.Node) (found bool) {
	ast.Inspect(node, func(n ast.Node) bool {
		if e, ok := n.(ast.Expr); ok {
			_, one := t.called(e)
			found = found || one
		}
		return !found
	})
	return found
}

func isError(t types.Type) bool {
	return t != nil && types.Identical(t, types.Universe.Lookup("error").Type())
}

// isField reports whether the type is bson.E.
func isField(t types.Type) bool { return isOfBSON(t, "E") }

func isOfBSON(t types.Type, names ...string) bool {
	named, ok := types.Unalias(t).(*types.Named)
	if !ok || named.Obj().Pkg() == nil || !strings.Contains(named.Obj().Pkg().Path(), "mongo-driver") {
		return false
	}
	for _, name := range names {
		if named.Obj().Name() == name {
			return true
		}
	}
	return false
}
