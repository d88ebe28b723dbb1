package properties

import (
	"fmt"
	"reflect"

	"github.com/fencepost-sim/fencepost/internal/runtime/digest"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Prefix is what the properties make of a run that has not ended.
type Prefix struct {
	Violations []Violation
	// Remembered is a digest of all that their verdicts on the rest of the run depend on.
	Remembered digest.Sum
	check      *checking
}

// CheckPrefix checks a run up to now.
func CheckPrefix(j *journal.Journal) *Prefix {
	c := newCheck(j, applicable(j))
	c.observe()
	p := &Prefix{check: c}
	for _, verdict := range c.verdicts {
		p.Violations = append(p.Violations, verdict.Violations...)
	}
	p.Remembered = remembered(p.Remembered, reflect.ValueOf(c.state).Elem())
	for _, checker := range c.checkers {
		p.Remembered = remembered(p.Remembered, reflect.ValueOf(checker))
	}
	return p
}

// Check is properties.Check for the whole run, once it has ended.
func (p *Prefix) Check() []Verdict {
	if j := p.check.state.Journal; len(applicable(j)) != len(p.check.verdicts) { // a guard was opened since
		return Check(j)
	}
	return p.check.finish()
}

// remembered adds a value with all that it leads to.
func remembered(sum digest.Sum, v reflect.Value) digest.Sum {
	switch v.Kind() {
	case reflect.Bool:
		return sum.Flags(v.Bool())
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return sum.Numbers(v.Int())
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return sum.Numbers(int64(v.Uint()))
	case reflect.Float64:
		return sum.Text(fmt.Sprint(v.Float()))
	case reflect.String:
		return sum.Text(v.String())
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			return sum.Flags(false)
		}
		return remembered(sum.Flags(true), v.Elem())
	case reflect.Slice, reflect.Array:
		sum = sum.Numbers(int64(v.Len()))
		for i := range v.Len() {
			sum = remembered(sum, v.Index(i))
		}
		return sum
	case reflect.Map:
		entries := digest.Sum(0) // in no order
		for entry := v.MapRange(); entry.Next(); {
			entries += remembered(remembered(0, entry.Key()), entry.Value())
		}
		return sum.Numbers(int64(v.Len()), int64(entries))
	case reflect.Struct:
		for i := range v.NumField() {
			if !forgotten[v.Type().Field(i).Name] {
				sum = remembered(sum, v.Field(i))
			}
		}
		return sum
	}
	panic(fmt.Sprintf("properties: a %s cannot be compared", v.Type()))
}

// forgotten are fields that say where a run stands in its journal, and not what happened.
var forgotten = map[string]bool{"Journal": true, "verdict": true, "step": true}
