package operators

import (
	"go/ast"
	"go/types"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/mutation/rewrite"
)

// elements drops each condition of a filter, each field of an update, and fields of struct
// literals.
func elements(f *file, node ast.Node, _ []ast.Node) {
	switch n := node.(type) {
	case *ast.CompositeLit:
		made := f.types.TypeOf(n)
		_, isStruct := made.Underlying().(*types.Struct)
		if isField(made) || !isStruct && !isOfBSON(made, "D", "A", "M") {
			return // a bson.E needs both key and value
		}
		for i, element := range n.Elts {
			if isStruct && !f.isOptionalField(element) || len(n.Elts) == 1 && isOperator(f.of(element)) {
				continue
			}
			f.add("without", f.of(element), f.cut(n.Elts, i))
		}
	case *ast.CallExpr:
		signature, ok := f.types.TypeOf(n.Fun).(*types.Signature)
		if !ok || !signature.Variadic() || n.Ellipsis.IsValid() {
			return
		}
		for i := signature.Params().Len() - 1; i < len(n.Args); i++ {
			if isField(f.types.TypeOf(n.Args[i])) {
				f.add("without", f.of(n.Args[i]), f.cut(n.Args, i))
			}
		}
	}
}

// isOptionalField reports whether the struct may still work without the field. Names and kinds are
// required.
func (f *file) isOptionalField(element ast.Expr) bool {
	pair, ok := element.(*ast.KeyValueExpr)
	if !ok {
		return false
	}
	value := f.types.TypeOf(pair.Value)
	basic, ok := types.Unalias(value).(*types.Basic)
	return isOfBSON(value, "D", "A", "M") || ok && basic.Info()&(types.IsBoolean|types.IsNumeric) != 0 ||
		value.String() == "time.Duration"
}

// isOperator reports whether the element is a MongoDB operator. A document whose only operator is
// dropped is invalid.
func isOperator(text string) bool {
	at := strings.IndexByte(text, '"')
	return at >= 0 && strings.HasPrefix(text[at:], `"$`) && !strings.HasPrefix(text[at:], `"$$`)
}

// cut removes an element of a list, with its comma.
func (f *file) cut(list []ast.Expr, i int) rewrite.Edit {
	edit := f.replace(list[i], "")
	rest := f.text[edit.End:]
	if i+1 < len(list) {
		edit.End = f.at(list[i+1].Pos())
	} else if trimmed := strings.TrimLeft(rest, " \t"); strings.HasPrefix(trimmed, ",") {
		edit.End += len(rest) - len(trimmed) + 1
	}
	return edit
}
