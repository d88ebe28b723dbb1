package outbound

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// Operation is one of a GraphQL document. Its kind is query, mutation or subscription.
type Operation struct{ Kind, Name, FirstField string }

// OperationIn returns the operation of a document that has a name, or the first for an empty name.
func OperationIn(document, name string) (_ Operation, ok bool) {
	for _, op := range operationsOf(document) {
		if name == "" || name == op.Name {
			return op, true
		}
	}
	return Operation{}, false
}

// graphQLToken matches a string, a comment, a name or a bracket.
var graphQLToken = regexp.MustCompile(`(?s)""".*?"""|"(?:\\.|[^"\\])*"|#[^\n]*|@?\w+|[{}()]`)

// operationsOf lists those of a document, and leaves out its fragments.
func operationsOf(document string) (all []Operation) {
	var op Operation
	var open []string
	for _, token := range graphQLToken.FindAllString(document, -1) {
		switch {
		case strings.ContainsAny(token[:1], `"#@`):
		case token == "{", token == "(":
			open = append(open, token)
		case token == "}", token == ")":
			open = open[:max(0, len(open)-1)]
		case len(open) == 0 && op.Kind == "":
			op.Kind = token
		case len(open) == 0:
			op.Name = token
		case open[0] == "{":
			op.FirstField = cmp.Or(op.FirstField, token)
		}
		if token == "}" && len(open) == 0 {
			op.Kind = cmp.Or(op.Kind, "query")
			all = append(all, op)
			op = Operation{}
		}
	}
	return slices.DeleteFunc(all, func(op Operation) bool {
		return op.FirstField == "" || !slices.Contains([]string{"query", "mutation", "subscription"}, op.Kind)
	})
}
