package expr

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Expression is a compiled aggregation expression, as in $expr and update pipelines.
type Expression struct {
	Kind     expressionKind
	value    any      // constant: its value; variable: its source text
	Path     []string // variable: the path below it; document: the field names of Args
	variable string
	Args     []Expression
	Function *Function
	constant bool // a call whose arguments are all constant
	// Given is the call that was bound last. It is skipped if the caller passes the same one again.
	Given *bson.E
}

type expressionKind uint8

const (
	kindConstant expressionKind = iota
	kindLiteral                 // a constant wrapped in $literal
	kindVariable                // with a path; the document itself is the variable ROOT
	kindDocument
	kindArray
	KindCall
)

// Function is an operator of the expression language. Exactly one of strict and Lazy is set: strict
// receives evaluated arguments, Lazy unevaluated ones.
type Function struct {
	Name       string
	min, max   int // argument count; max < 0 means no limit
	strict     func(name string, values []any) (any, error)
	Lazy       func(args []Expression, scope *Scope) (any, error)
	embedsArgs bool // the result contains the arguments, so their size counts
}

// Scope holds the document and the variables that an expression can refer to.
type Scope struct {
	Root bson.D
	Env  *Env
	// The innermost user variable, of $let, $map and $filter.
	name  string
	value any
	outer *Scope
}

// Evaluate evaluates the expression on a document.
func (e *Expression) Evaluate(d bson.D, env *Env) (any, error) {
	env.scope = env.NewScope(d)
	return e.EvaluateIn(&env.scope)
}

// NewScope returns the scope for expressions on a document.
func (env *Env) NewScope(d bson.D) Scope {
	s := Scope{Root: d, Env: env}
	if env.Variables != nil {
		s.outer = env.Variables
	}
	return s
}

// Bind evaluates variables in the outer scope, which may be nil, and returns a scope that has them.
func Bind(variables bson.D, outer *Scope, env *Env) (*Scope, error) {
	scope := outer
	if scope == nil {
		scope = &Scope{Env: env}
	}
	bound, budget := outer, bsonval.Budget(bsonval.MaxValueSize)
	for _, v := range variables {
		if c := v.Key; c == "" || (c[0] < 'a' || c[0] > 'z') && c[0] < 0x80 {
			return nil, mongoerr.New(mongoerr.FailedToParse, "'%s' starts with an invalid character for a user variable name", c)
		}
		e, err := Parse(v.Value)
		if err != nil {
			return nil, err
		}
		value, err := e.evaluateCharged(scope, &budget)
		if err != nil {
			return nil, err
		}
		bound = &Scope{Root: scope.Root, Env: env, name: v.Key, value: value, outer: bound}
	}
	return bound, nil
}

// Parse compiles a canonical value as an expression.
func Parse(v any) (*Expression, error) {
	e, err := parseValue(v)
	return &e, err
}

func parseValue(given any) (Expression, error) {
	switch v := given.(type) {
	case string:
		if strings.HasPrefix(v, "$") {
			e, err := parsePath(v)
			e.value = given
			return e, err
		}
	case bson.D:
		if len(v) > 0 && strings.HasPrefix(v[0].Key, "$") {
			return parseCall(v)
		}
		return parseDocument(v)
	case bson.A:
		e := Expression{Kind: kindArray, Args: make([]Expression, len(v))}
		for i := range v {
			var err error
			if e.Args[i], err = parseValue(v[i]); err != nil {
				return e, err
			}
		}
		return e, nil
	}
	return Expression{Kind: kindConstant, value: given}, nil
}

func parsePath(text string) (Expression, error) {
	e := Expression{Kind: kindVariable, variable: "ROOT"}
	path := text[1:]
	if strings.HasPrefix(path, "$") {
		e.variable, path, _ = strings.Cut(path[1:], ".")
		switch e.variable {
		case "CURRENT":
			e.variable = "ROOT"
		case "ROOT", "NOW", "CLUSTER_TIME", "REMOVE":
		case "":
			return e, mongoerr.New(mongoerr.FailedToParse, "empty variable names are not allowed")
		case "USER_ROLES", "SEARCH_META":
			return e, mongoerr.Unmodelled("$$" + e.variable)
		default:
			if c := e.variable[0]; c >= 'A' && c <= 'Z' {
				return e, mongoerr.New(17276, "Use of undefined variable: %s", e.variable)
			}
		}
		if path == "" {
			return e, nil
		}
	}
	if path == "" {
		return e, mongoerr.New(16872, "'$' by itself is not a valid FieldPath")
	}
	e.Path = bsonval.SplitPath(path)
	return e, bsonval.CheckFieldPath(path, e.Path)
}

func parseDocument(d bson.D) (Expression, error) {
	e := Expression{Kind: kindDocument, Path: make([]string, len(d)), Args: make([]Expression, len(d))}
	for i := range d {
		if strings.HasPrefix(d[i].Key, "$") {
			return e, mongoerr.New(15983, "An object representing an expression must have exactly one field: %s",
				bsonval.Format(d))
		}
		if err := bsonval.CheckFieldName(d[i].Key); err != nil {
			return e, err
		}
		var err error
		e.Path[i] = d[i].Key
		if e.Args[i], err = parseValue(d[i].Value); err != nil {
			return e, err
		}
	}
	return e, nil
}

func parseCall(d bson.D) (Expression, error) {
	name, value := d[0].Key, d[0].Value
	if len(d) != 1 {
		return Expression{}, mongoerr.New(15983,
			"An object representing an expression must have exactly one field: %s", bsonval.Format(d))
	}
	switch name {
	case "$literal", "$const":
		return Expression{Kind: kindLiteral, value: value}, nil
	}
	if parse, special := namedArguments[name]; special {
		return parse(name, value)
	}
	f, known := functions[name]
	if !known {
		if unmodelledExpressions[name] {
			return Expression{}, mongoerr.Unmodelled(name)
		}
		return Expression{}, mongoerr.New(mongoerr.InvalidPipelineOperator, "Unrecognized expression '%s'", name)
	}
	e := Expression{Kind: KindCall, Function: f}
	arguments, isArray := value.(bson.A)
	if !isArray {
		arguments = bson.A{value}
	}
	if len(arguments) < f.min || f.max >= 0 && len(arguments) > f.max {
		return e, arityError(name, f, len(arguments))
	}
	e.Args = make([]Expression, len(arguments))
	for i := range arguments {
		var err error
		if e.Args[i], err = parseValue(arguments[i]); err != nil {
			return e, err
		}
	}
	return e, e.checkConstantCall()
}

// checkConstantCall evaluates a call whose arguments are all constant, to report its error early.
// The server also folds constants before it reads any document (Expression::optimize).
func (e *Expression) checkConstantCall() error {
	varies := func(a Expression) bool { return a.Kind > kindLiteral && !a.constant }
	if e.Function.strict == nil || len(e.Args) == 0 || slices.ContainsFunc(e.Args, varies) {
		return nil
	}
	e.constant = true
	_, err := e.Evaluate(nil, &Env{})
	return err
}

func arityError(name string, f *Function, given int) error {
	switch {
	case f.min == f.max:
		return mongoerr.New(16020, "Expression %s takes exactly %d arguments. %d were passed in.", name, f.min, given)
	case f.max < 0:
		return mongoerr.New(28667, "Expression %s takes at least %d arguments. %d were passed in.", name, f.min, given)
	}
	return mongoerr.New(28667,
		"Expression %s takes at least %d arguments, and at most %d, but %d were passed in.", name, f.min, f.max, given)
}

// EvaluateIn evaluates the expression in a scope.
func (e *Expression) EvaluateIn(s *Scope) (any, error) {
	switch e.Kind {
	case kindConstant, kindLiteral:
		return e.value, nil
	case kindVariable:
		return e.evaluateVariable(s)
	case kindDocument:
		return e.evaluateDocument(s)
	case kindArray:
		return e.evaluateArray(s)
	}
	if e.Function.Lazy != nil {
		return e.Function.Lazy(e.Args, s)
	}
	// Argument values go on a stack that the whole command shares. Evaluating an argument leaves
	// the stack unchanged.
	base, budget := len(s.Env.Stack), bsonval.Budget(bsonval.MaxValueSize)
	for i := range e.Args {
		v, err := e.Args[i].EvaluateIn(s)
		if err == nil && (e.Function.embedsArgs || e.Args[i].Kind > kindVariable) {
			err = budget.Spend(v)
		}
		if err != nil {
			s.Env.Stack = s.Env.Stack[:base]
			return nil, err
		}
		s.Env.Stack = append(s.Env.Stack, v)
	}
	v, err := e.Function.strict(e.Function.Name, s.Env.Stack[base:])
	s.Env.Stack = s.Env.Stack[:base]
	return v, err
}

// evaluateCharged evaluates an expression whose value is kept, and charges it to the budget.
func (e *Expression) evaluateCharged(s *Scope, budget *bsonval.Budget) (any, error) {
	v, err := e.EvaluateIn(s)
	if err != nil {
		return nil, err
	}
	return v, budget.Spend(v)
}

func (e *Expression) evaluateVariable(s *Scope) (any, error) {
	var v any
	switch e.variable {
	case "ROOT":
		if len(e.Path) == 1 {
			return bsonval.Get(s.Root, e.Path[0]), nil
		}
		v = s.Root
	case "NOW":
		v = s.Env.Time()
	case "REMOVE":
		return bsonval.Missing{}, nil
	case "CLUSTER_TIME":
		if !s.Env.Replicated {
			return nil, mongoerr.New(51144, "Builtin variable '$$CLUSTER_TIME' is not available")
		}
		v = s.Env.logicalTime()
	default:
		for s.name != e.variable {
			if s = s.outer; s == nil {
				return nil, mongoerr.New(17276, "Use of undefined variable: %s", e.variable)
			}
		}
		v = s.value
	}
	return bsonval.ResolvePath(v, e.Path), nil
}

func (e *Expression) evaluateDocument(s *Scope) (any, error) {
	d := make(bson.D, 0, len(e.Args))
	budget := bsonval.Budget(bsonval.MaxValueSize)
	for i := range e.Args {
		v, err := e.Args[i].evaluateCharged(s, &budget)
		if err != nil {
			return nil, err
		}
		if !bsonval.IsMissing(v) {
			d = append(d, bson.E{Key: e.Path[i], Value: v})
		}
	}
	return d, nil
}

func (e *Expression) evaluateArray(s *Scope) (any, error) {
	a := make(bson.A, len(e.Args))
	budget := bsonval.Budget(bsonval.MaxValueSize)
	for i := range e.Args {
		v, err := e.Args[i].evaluateCharged(s, &budget)
		if err != nil {
			return nil, err
		}
		if bsonval.IsMissing(v) {
			v = nil
		}
		a[i] = v
	}
	return a, nil
}

// IsField reports whether the expression is a field path in the current document.
func (e *Expression) IsField() bool {
	return e.Kind == kindVariable && e.variable == "ROOT" && len(e.Path) > 0
}

// IsFixed reports whether the expression has the same value for every document.
func (e *Expression) IsFixed() bool {
	switch e.Kind {
	case kindConstant, kindLiteral:
		return true
	case kindVariable:
		return (e.variable == "NOW" || e.variable == "CLUSTER_TIME") && len(e.Path) == 0
	case KindCall:
		if e.Function.strict == nil {
			return false
		}
		for i := range e.Args {
			if !e.Args[i].IsFixed() {
				return false
			}
		}
		return true
	}
	return false
}
