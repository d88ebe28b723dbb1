package operators

import (
	"fmt"
	"go/ast"
	"strings"
)

// results swallows returned errors, and skips calls in return statements.
func results(f *file, node ast.Node, _ []ast.Node) {
	s, ok := node.(*ast.ReturnStmt)
	if !ok || len(s.Results) == 0 {
		return
	}
	last := s.Results[len(s.Results)-1]
	if len(s.Results) == 1 {
		f.skipCall(last)
	}
	if name, ok := last.(*ast.Ident); ok && name.Name == "nil" {
		return
	}
	if isError(f.types.TypeOf(last)) {
		f.add("swallow", f.of(last), f.replace(last, fmt.Sprintf("func() (_ error) { _ = %s; return }()", f.of(last))))
		return
	}
	returned, ok := f.called(last)
	if !ok || len(returned) < 2 || !isError(returned[len(returned)-1]) {
		return
	}
	if texts, ok := f.write(returned...); ok {
		var values []string
		for i := range returned[1:] {
			values = append(values, fmt.Sprintf("value%d", i))
		}
		names := strings.Join(values, ", ")
		f.add("swallow", f.of(last), f.replace(last, fmt.Sprintf("func() (%s) { %s, _ := %s; return %s, nil }()",
			strings.Join(texts, ", "), names, f.of(last), names)))
	}
}
