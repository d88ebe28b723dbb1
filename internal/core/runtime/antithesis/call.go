package antithesis

import (
	"cmp"
	"fmt"
	"path"
	"reflect"
	"strings"
)

// Kind says what a call means to a simulation.
type Kind int

// The kinds of call.
const (
	Unknown       Kind = iota // a function, or a signature, of a version that is not understood
	Ignored                   // it only guides or annotates the search of Antithesis
	SetupComplete             // start-up is over
	Invariant                 // it must hold at each call
	Goal                      // it should hold at some call
)

// Call is a call of the SDK.
type Call struct {
	Kind     Kind
	Function string // such as assert.Always
	Message  string
	Holds    bool
	// Declared says that the call only announces an assertion, as instrumented programs do.
	Declared bool
	// Site is "file:line" if the arguments give one. Otherwise the caller is meant.
	Site string

	details  map[string]any
	operands []operand // of a rich assertion
}

type operand struct {
	name  string
	value any
}

// Parse interprets a call.
func Parse(function string, arguments []any) Call {
	c := Call{Function: function}
	switch function {
	case "lifecycle.SetupComplete":
		c.Kind = SetupComplete
	case "lifecycle.SendEvent", "assert.NewNamedBool", "assert.NumericGuidanceRaw", "assert.BooleanGuidanceRaw":
		c.Kind = Ignored
	case "assert.AssertRaw":
		c.Kind = c.parseRaw(arguments)
	case "assert.RichAssertRaw":
		const guidance = 3
		if len(arguments) > guidance {
			c.Kind = c.parseRaw(append(arguments[:guidance:guidance], arguments[guidance+1:]...))
			c.operands = sorted(as[map[string]any](arguments[guidance], new(true)))
		}
	default:
		c.Kind = c.parseAssertion(strings.TrimPrefix(function, "assert."), arguments)
	}
	return c
}

// as converts an argument, and clears ok if it has another type.
func as[T any](argument any, ok *bool) T {
	value, is := argument.(T)
	*ok = *ok && is
	return value
}

// parseAssertion takes the operands, which a message and the details follow.
func (c *Call) parseAssertion(name string, arguments []any) Kind {
	count, ok := len(arguments)-2, true
	if count < 0 {
		return Unknown
	}
	c.Message, c.details = as[string](arguments[count], &ok), as[map[string]any](arguments[count+1], &ok)
	kind := Invariant
	relation, always := strings.CutPrefix(name, "Always")
	relation, sometimes := strings.CutPrefix(relation, "Sometimes")
	if sometimes {
		kind = Goal
	}
	switch {
	case count == 0 && name == "Unreachable":
	case count == 0 && name == "Reachable":
		kind, c.Holds = Goal, true
	case count == 1 && (name == "Always" || name == "AlwaysOrUnreachable" || name == "Sometimes"):
		c.Holds = as[bool](arguments[0], &ok)
	case count == 1 && (name == "AlwaysSome" || name == "SometimesAll"):
		held, known := c.countNamedBools(arguments[0])
		c.Holds, ok = always && held > 0 || sometimes && held == len(c.operands), ok && known
	case count == 2 && always != sometimes:
		holds, known := compare(relation, reflect.ValueOf(arguments[0]), reflect.ValueOf(arguments[1]))
		c.Holds, ok, c.operands = holds, ok && known, []operand{{"left", arguments[0]}, {"right", arguments[1]}}
	default:
		ok = false
	}
	if !ok {
		return Unknown
	}
	return kind
}

// countNamedBools takes a slice of pairs of a name and a bool as operands, and counts the true
// ones.
func (c *Call) countNamedBools(argument any) (held int, known bool) {
	list := reflect.ValueOf(argument)
	if list.Kind() != reflect.Slice {
		return 0, false
	}
	if pair := list.Type().Elem(); pair.Kind() != reflect.Struct || pair.NumField() != 2 ||
		pair.Field(0).Type.Kind() != reflect.String || pair.Field(1).Type.Kind() != reflect.Bool {
		return 0, false
	}
	for i := range list.Len() {
		name, holds := list.Index(i).Field(0).String(), list.Index(i).Field(1).Bool()
		if c.operands = append(c.operands, operand{name, holds}); holds {
			held++
		}
	}
	return held, true
}

func compare(relation string, left, right reflect.Value) (holds, known bool) {
	switch {
	case left.CanInt() && right.CanInt():
		return relate(relation, left.Int(), right.Int())
	case left.CanUint() && right.CanUint():
		return relate(relation, left.Uint(), right.Uint())
	case left.CanFloat() && right.CanFloat():
		return relate(relation, left.Float(), right.Float())
	}
	return false, false
}

// relate uses the operators, under which NaN is in no relation. cmp.Compare would order it.
func relate[T cmp.Ordered](relation string, left, right T) (holds, known bool) {
	switch relation {
	case "GreaterThan":
		return left > right, true
	case "GreaterThanOrEqualTo":
		return left >= right, true
	case "LessThan":
		return left < right, true
	case "LessThanOrEqualTo":
		return left <= right, true
	}
	return false, false
}

// parseRaw takes condition, message, details, class, function, file, line, in newer versions a
// column, and then hit, mustHit, type, display type and ID.
func (c *Call) parseRaw(arguments []any) Kind {
	if len(arguments) != 12 && len(arguments) != 13 {
		return Unknown
	}
	ok, last := true, arguments[len(arguments)-5:]
	c.Holds, c.Message = as[bool](arguments[0], &ok), as[string](arguments[1], &ok)
	c.details, c.Declared = as[map[string]any](arguments[2], &ok), !as[bool](last[0], &ok)
	if file, line := as[string](arguments[5], &ok), as[int](arguments[6], &ok); file != "" {
		c.Site = fmt.Sprintf("%s:%d", path.Base(file), line)
	}
	switch mustHit, class := as[bool](last[1], &ok), as[string](last[2], &ok); {
	case !ok:
	case class == "always":
		return Invariant
	case class == "sometimes":
		return Goal
	case class == "reachability":
		if c.Holds = mustHit; mustHit {
			return Goal
		}
		return Invariant
	}
	return Unknown
}
