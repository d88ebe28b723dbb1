package antithesis

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// maxValue is the length in bytes to which a value is cut: some programs attach their whole state.
const maxValue = 1000

// goroutineDump matches the result of debug.Stack, whose IDs and addresses differ in a replay. A
// violation has its own stack.
var goroutineDump = regexp.MustCompile(`^"goroutine \d+ \[running`)

// Details formats the operands and the details as name=value. It prints no address, so that a
// replay gives the same text. It calls methods of the program's values.
func (c Call) Details() string {
	var fields []string
	for _, o := range slices.Concat(c.operands, sorted(c.details)) {
		text := format(o.value)
		if goroutineDump.MatchString(text) {
			continue
		} else if len(text) > maxValue {
			text = strings.ToValidUTF8(text[:maxValue], "") + "…"
		}
		fields = append(fields, o.name+"="+text)
	}
	return strings.Join(fields, ", ")
}

func sorted(values map[string]any) (operands []operand) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		operands = append(operands, operand{name, values[name]})
	}
	return operands
}

func format(value any) (text string) {
	defer func() {
		if recover() != nil { // such as a method of a nil pointer
			text = fmt.Sprintf("(%T)", value)
		}
	}()
	if err, is := value.(error); is { // JSON shows most as {}
		return strconv.Quote(err.Error())
	}
	if v := reflect.ValueOf(value); v.CanInt() || v.CanUint() || v.CanFloat() { // durations, enumerations and NaN
		return fmt.Sprint(value)
	}
	var encoded strings.Builder
	encoder := json.NewEncoder(&encoded)
	if encoder.SetEscapeHTML(false); encoder.Encode(value) != nil {
		return fmt.Sprintf("(%T)", value)
	}
	return strings.TrimSpace(encoded.String())
}
