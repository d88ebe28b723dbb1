package expr

import (
	"math"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Operators on fields whose names contain dots or dollar signs. Source: manual, "$getField",
// "$setField", "$unsetField".

func parseGetField(name string, value any) (Expression, error) {
	field, input := value, any("$$CURRENT")
	if d, ok := value.(bson.D); ok && (len(d) == 0 || !strings.HasPrefix(d[0].Key, "$")) {
		if field, input = bsonval.Get(d, "field"), bsonval.Get(d, "input"); bsonval.IsMissing(field) {
			return Expression{}, mongoerr.New(3041702, "%s requires 'field' to be specified", name)
		}
		if bsonval.IsMissing(input) {
			return Expression{}, mongoerr.New(3041703, "%s requires 'input' to be specified", name)
		}
	}
	return parseArguments(&Function{Name: name, strict: evaluateGetField}, bson.A{literal(field), input})
}

// literal keeps a name that begins with a dollar from being read as a path.
func literal(field any) any {
	if text, ok := field.(string); ok {
		return bson.D{{Key: "$literal", Value: text}}
	}
	return field
}

func evaluateGetField(name string, values []any) (any, error) {
	field, ok := values[0].(string)
	if !ok {
		return nil, mongoerr.New(5654602, "%s requires 'field' to evaluate to type String, found %s",
			name, bsonval.TypeName(values[0]))
	}
	if d, ok := values[1].(bson.D); ok {
		return bsonval.Get(d, field), nil
	}
	if bsonval.IsNullish(values[1]) {
		return values[1], nil
	}
	return bsonval.Missing{}, nil
}

// parseSetField also compiles $unsetField, which sets the field to $$REMOVE.
func parseSetField(name string, value any) (Expression, error) {
	d, ok := value.(bson.D)
	if !ok {
		return Expression{}, mongoerr.New(4161100, "%s only supports an object as its argument", name)
	}
	field, input, to := bsonval.Get(d, "field"), bsonval.Get(d, "input"), bsonval.Get(d, "value")
	if name == "$unsetField" {
		to = "$$REMOVE"
	}
	for i, part := range []any{field, input, to} {
		if bsonval.IsMissing(part) {
			return Expression{}, mongoerr.New(4161102, "%s requires '%s' to be specified",
				name, []string{"field", "input", "value"}[i])
		}
	}
	if _, ok := field.(string); !ok {
		if call, ok := field.(bson.D); !ok || len(call) != 1 || call[0].Key != "$literal" && call[0].Key != "$const" {
			return Expression{}, mongoerr.New(4161106, "%s requires 'field' to evaluate to a constant", name)
		}
	}
	return parseArguments(&Function{Name: name, strict: evaluateSetField, embedsArgs: true}, bson.A{literal(field), input, to})
}

func evaluateSetField(name string, values []any) (any, error) {
	field, ok := values[0].(string)
	if !ok {
		return nil, mongoerr.New(4161107, "%s requires 'field' to evaluate to type String", name)
	}
	if bsonval.IsNullish(values[1]) {
		return nil, nil
	}
	d, ok := values[1].(bson.D)
	if !ok {
		return nil, mongoerr.New(4161105, "%s requires 'input' to evaluate to type Object", name)
	}
	return bsonval.ReplaceAt(d, []string{field}, values[2]), nil
}

// parseRand compiles $rand: a number in [0, 1) that depends on the server's seed. Source: manual,
// "$rand".
func parseRand(name string, value any) (Expression, error) {
	if d, ok := value.(bson.D); !ok || len(d) > 0 {
		if a, ok := value.(bson.A); !ok || len(a) > 0 {
			return Expression{}, mongoerr.New(3040501, "%s does not currently accept arguments", name)
		}
	}
	return Expression{Kind: KindCall, Function: &Function{Name: name, Lazy: func(_ []Expression, s *Scope) (any, error) {
		return float64(s.Env.Random(name)>>11) / math.Exp2(53), nil
	}}}, nil
}
