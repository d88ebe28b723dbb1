package matcher

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// schema is a compiled $jsonSchema: draft 4 with BSON types and BSON comparison, which is why no
// JSON Schema library fits. Source: manual, "$jsonSchema".
type schema func(v any) bool

func parseSchema(given any) (schema, error) {
	var p schemaParser
	valid := p.schema(given)
	return valid, p.err
}

// schemaParser keeps the first error. After an error, the compiled schema must not be run.
type schemaParser struct{ err error }

func (p *schemaParser) fail(code int32, keyword, problem string) {
	if p.err == nil {
		p.err = mongoerr.New(code, "$jsonSchema keyword '%s' %s", keyword, problem)
	}
}

// operand returns the value of a keyword, which must have the type T.
func (p *schemaParser) operand[T any](keyword string, v any) T {
	typed, ok := v.(T)
	if !ok {
		p.fail(mongoerr.TypeMismatch, keyword, "must be of type "+bsonval.TypeName(typed))
	}
	return typed
}

// onType makes a rule that values of other types pass.
func onType[T any](valid func(T) bool) schema {
	return func(v any) bool {
		typed, ok := v.(T)
		return !ok || valid(typed)
	}
}

func every[T any](list []T, valid func(T) bool) bool {
	return !slices.ContainsFunc(list, func(v T) bool { return !valid(v) })
}

func allRules(rules []schema) schema {
	return func(v any) bool { return every(rules, func(valid schema) bool { return valid(v) }) }
}

func (p *schemaParser) schema(given any) schema {
	d := p.operand[bson.D]("$jsonSchema", given)
	rules := []schema{p.properties(d), p.items(d)}
	for _, field := range d {
		if rule := p.keyword(field.Key, field.Value, d); rule != nil {
			rules = append(rules, rule)
		}
	}
	return allRules(rules)
}

func (p *schemaParser) keyword(name string, given any, siblings bson.D) schema {
	switch name {
	case "properties", "patternProperties", "additionalProperties", "items", "additionalItems":
	case "title", "description":
		p.operand[string](name, given)
	case "exclusiveMinimum", "exclusiveMaximum":
		p.operand[bool](name, given)
		if bound := "m" + name[len("exclusiveM"):]; bsonval.FieldIndex(siblings, bound) < 0 {
			p.fail(mongoerr.FailedToParse, name, "needs "+bound)
		}
	case "type", "bsonType":
		return p.types(name, given)
	case "required":
		return p.required(name, given)
	case "dependencies":
		return p.dependencies(p.operand[bson.D](name, given))
	case "enum":
		allowed := p.list(name, given)
		return func(v any) bool { return containsUnordered(allowed, v) }
	case "uniqueItems":
		unique := p.operand[bool](name, given)
		return onType(func(a bson.A) bool { return !unique || !hasDuplicates(a) })
	case "pattern":
		return onType(p.pattern(p.operand[string](name, given)))
	case "minimum", "maximum", "multipleOf":
		return p.number(name, given, bsonval.Get(siblings, "exclusiveM"+name[1:]) == true)
	case "minLength", "maxLength":
		return p.lengthRule(name, given, utf8.RuneCountInString)
	case "minItems", "maxItems":
		return p.lengthRule(name, given, func(a bson.A) int { return len(a) })
	case "minProperties", "maxProperties":
		return p.lengthRule(name, given, func(d bson.D) int { return len(d) })
	case "allOf", "anyOf", "oneOf":
		return p.combination(name, given)
	case "not":
		valid := p.schema(given)
		return func(v any) bool { return !valid(v) }
	case "encrypt", "encryptMetadata":
		p.fail(mongoerr.NotImplemented, name, "is not modelled")
	default:
		p.fail(mongoerr.FailedToParse, name, "is unknown or not supported by MongoDB")
	}
	return nil
}

func (p *schemaParser) list(name string, given any) bson.A {
	a := p.operand[bson.A](name, given)
	if len(a) == 0 || hasDuplicates(a) {
		p.fail(mongoerr.FailedToParse, name, "must be a non-empty array without duplicates")
	}
	return a
}

var jsonTypes = map[string]string{
	"object": "object", "array": "array", "number": "number", "boolean": "bool",
	"string": "string", "null": "null",
}

func (p *schemaParser) types(name string, given any) schema {
	if bsonval.ClassOf(given) != bsonval.ClassArray {
		given = bson.A{given}
	}
	var allowed []string
	for _, v := range p.list(name, given) {
		alias := p.operand[string](name, v)
		if alias == "integer" {
			p.fail(mongoerr.FailedToParse, name, "does not support 'integer'")
		}
		if name == "type" {
			alias = jsonTypes[alias]
		}
		if _, err := bsonval.ParseTypeAlias(alias); err != nil {
			p.fail(mongoerr.BadValue, name, "has the unknown type "+bsonval.Format(v))
		}
		allowed = append(allowed, alias)
	}
	return func(v any) bool {
		return slices.Contains(allowed, bsonval.TypeName(v)) ||
			bsonval.ClassOf(v) == bsonval.ClassNumber && slices.Contains(allowed, "number")
	}
}

func (p *schemaParser) required(name string, given any) schema {
	var fields []Node
	for _, v := range p.list(name, given) {
		fields = append(fields, NewCondition(p.operand[string](name, v), OpExists, nil))
	}
	return onType(func(d bson.D) bool {
		ok, _ := All(fields, d, nil) // $exists cannot fail
		return ok
	})
}

func (p *schemaParser) dependencies(given bson.D) schema {
	var rules []schema
	for _, field := range given {
		var valid schema
		if bsonval.ClassOf(field.Value) == bsonval.ClassArray {
			valid = p.required("dependencies", field.Value)
		} else {
			valid = p.schema(field.Value)
		}
		rules = append(rules, onType(func(d bson.D) bool {
			return bsonval.FieldIndex(d, field.Key) < 0 || valid(d)
		}))
	}
	return allRules(rules)
}

func (p *schemaParser) pattern(source string) func(string) bool {
	compiled, err := bsonval.CompileRegex(source, "")
	p.err = cmp.Or(p.err, err)
	return func(s string) bool {
		ok, err := compiled.Match(s)
		return ok && err == nil
	}
}

func (p *schemaParser) number(name string, bound any, exclusive bool) schema {
	if bsonval.ClassOf(bound) != bsonval.ClassNumber {
		p.fail(mongoerr.TypeMismatch, name, "must be a number")
	} else if name == "multipleOf" && bsonval.Compare(bound, int32(0)) <= 0 {
		p.fail(mongoerr.FailedToParse, name, "must be positive")
	}
	return func(v any) bool {
		switch {
		case bsonval.ClassOf(v) != bsonval.ClassNumber:
			return true
		case name == "multipleOf":
			return bsonval.IsMultiple(v, bound)
		case bsonval.Equal(v, bound):
			return !exclusive
		case name == "minimum":
			return matchesRange(opGt, v, bound)
		}
		return matchesRange(opLt, v, bound)
	}
}

func (p *schemaParser) lengthRule[T any](name string, given any, length func(T) int) schema {
	bound, ok := bsonval.WholeNumber(given)
	if !ok || bound < 0 {
		p.fail(mongoerr.FailedToParse, name, "must be a non-negative integer")
	}
	if strings.HasPrefix(name, "min") {
		return onType(func(v T) bool { return int64(length(v)) >= bound })
	}
	return onType(func(v T) bool { return int64(length(v)) <= bound })
}

func (p *schemaParser) combination(name string, given any) schema {
	var rules []schema
	for _, v := range p.operand[bson.A](name, given) {
		rules = append(rules, p.schema(v))
	}
	if len(rules) == 0 {
		p.fail(mongoerr.BadValue, name, "must be a non-empty array")
	}
	if name == "allOf" {
		return allRules(rules)
	}
	return func(v any) bool {
		passed := 0
		for _, valid := range rules {
			if valid(v) {
				passed++
			}
		}
		return passed == 1 || passed > 1 && name == "anyOf"
	}
}

// additional compiles a schema that may also be a boolean, or absent.
func (p *schemaParser) additional(given any) schema {
	if _, ok := given.(bool); ok || bsonval.IsMissing(given) {
		return func(any) bool { return given != false }
	}
	return p.schema(given)
}

func (p *schemaParser) properties(d bson.D) schema {
	type property struct {
		applies func(name string) bool
		valid   schema
	}
	var known []property
	for _, keyword := range d {
		if keyword.Key != "properties" && keyword.Key != "patternProperties" {
			continue
		}
		for _, field := range p.operand[bson.D](keyword.Key, keyword.Value) {
			applies := func(name string) bool { return name == field.Key }
			if keyword.Key == "patternProperties" {
				applies = p.pattern(field.Key)
			} else if strings.Contains(field.Key, ".") {
				p.fail(mongoerr.NotImplemented, keyword.Key, "is not modelled for dotted names")
			}
			known = append(known, property{applies, p.schema(field.Value)})
		}
	}
	other := p.additional(bsonval.Get(d, "additionalProperties"))
	valid := func(field bson.E) bool {
		listed := false
		for _, k := range known {
			if k.applies(field.Key) {
				if listed = true; !k.valid(field.Value) {
					return false
				}
			}
		}
		return listed || other(field.Value)
	}
	return onType(func(d bson.D) bool { return every(d, valid) })
}

func (p *schemaParser) items(d bson.D) schema {
	var leading []schema
	rest := bsonval.Get(d, "items")
	if tuple, ok := rest.(bson.A); ok {
		for _, v := range tuple {
			leading = append(leading, p.schema(v))
		}
		rest = bsonval.Get(d, "additionalItems")
	}
	other := p.additional(rest)
	return onType(func(a bson.A) bool {
		n := min(len(a), len(leading))
		for i := range n {
			if !leading[i](a[i]) {
				return false
			}
		}
		return every(a[n:], other)
	})
}

func hasDuplicates(a bson.A) bool {
	for i := range a {
		if containsUnordered(a[:i], a[i]) {
			return true
		}
	}
	return false
}

func containsUnordered(a bson.A, v any) bool {
	return slices.ContainsFunc(a, func(e any) bool { return equalUnordered(e, v) })
}

// equalUnordered is JSON equality, which ignores field order.
func equalUnordered(a, b any) bool {
	switch x := a.(type) {
	case bson.D:
		y, ok := b.(bson.D)
		return ok && len(x) == len(y) &&
			every(x, func(e bson.E) bool { return equalUnordered(e.Value, bsonval.Get(y, e.Key)) })
	case bson.A:
		y, ok := b.(bson.A)
		return ok && slices.EqualFunc(x, y, equalUnordered)
	}
	return bsonval.Equal(a, b)
}
