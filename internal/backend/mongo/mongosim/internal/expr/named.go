package expr

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// signature describes how to parse an operator with named arguments. The error codes are MongoDB's.
type signature struct {
	// names lists all arguments. A required one is followed by the error code for its absence, as
	// in date:18628.
	names                              string
	notObjectCode, unknownArgumentCode int32
}

// parameters are the arguments of one call. An argument that was not given is nil.
type parameters struct {
	names []string
	args  []Expression
	given []bool
	scope *Scope
}

// has reports whether the argument was given.
func (p *parameters) has(name string) bool { return p.given[slices.Index(p.names, name)] }

// value evaluates an argument, or returns fallback if it was not given.
func (p *parameters) value(name string, fallback any) (any, error) {
	i := slices.Index(p.names, name)
	if !p.given[i] {
		return fallback, nil
	}
	return p.args[i].EvaluateIn(p.scope)
}

// parse compiles a call.
func (g signature) parse(operator string, value any, evaluate func(p *parameters) (any, error)) (Expression, error) {
	d, ok := value.(bson.D)
	if !ok {
		return Expression{}, mongoerr.New(g.notObjectCode, "%s only supports an object as its argument", operator)
	}
	fields := strings.Fields(g.names)
	p := parameters{names: make([]string, len(fields)), given: make([]bool, len(fields))}
	arguments, required := make(bson.A, len(fields)), make([]string, len(fields))
	for i, field := range fields {
		p.names[i], required[i], _ = strings.Cut(field, ":")
	}
	for _, argument := range d {
		i := slices.Index(p.names, argument.Key)
		if i < 0 {
			return Expression{}, mongoerr.New(g.unknownArgumentCode, "Unrecognized argument to %s: %s. Expected arguments are %s",
				operator, argument.Key, strings.Join(p.names, ", "))
		}
		arguments[i], p.given[i] = argument.Value, true
	}
	for i, code := range required {
		if code != "" && !p.given[i] {
			return Expression{}, mongoerr.New(codeOf(code), "Missing '%s' parameter to %s", p.names[i], operator)
		}
	}
	return parseArguments(&Function{Name: operator, Lazy: func(args []Expression, s *Scope) (any, error) {
		call := p
		call.args, call.scope = args, s
		return evaluate(&call)
	}}, arguments)
}

func codeOf(digits string) (code int32) {
	for _, digit := range digits {
		code = code*10 + digit - '0'
	}
	return code
}
