package properties

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// Prefix is the result of checking an unfinished run.
type Prefix struct {
	Violations []Violation
	// Verdicts are the verdicts so far.
	Verdicts []Verdict
	// Remembered is a digest of all checker state that affects the verdicts on the rest of the run.
	Remembered digest.Sum
	check      *checkRun
}

// CheckPrefix checks a run up to now.
func CheckPrefix(j *journal.Journal) *Prefix {
	c := newCheck(j, applicable(j))
	c.observe()
	p := &Prefix{check: c, Verdicts: slices.Clone(c.verdicts)}
	for _, verdict := range c.verdicts {
		p.Violations = append(p.Violations, verdict.Violations...)
	}
	p.Remembered = hashValue(p.Remembered, reflect.ValueOf(c.state).Elem())
	for _, checker := range c.checkers {
		p.Remembered = hashValue(p.Remembered, reflect.ValueOf(checker))
	}
	return p
}

// Check is properties.Check for the whole run, once it has ended.
func (p *Prefix) Check() []Verdict {
	j := p.check.state.Journal
	hasNewGuard := len(applicable(j)) != len(p.check.verdicts)
	hasNewCollections := len(prefixesIn(j)) != len(p.check.state.prefixes)
	if hasNewGuard || hasNewCollections {
		return Check(j)
	}
	return p.check.finish()
}

// hashValue adds a value to the digest, following pointers.
func hashValue(sum digest.Sum, v reflect.Value) digest.Sum {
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
		return hashValue(sum.Flags(true), v.Elem())
	case reflect.Slice, reflect.Array:
		sum = sum.Numbers(int64(v.Len()))
		for i := range v.Len() {
			sum = hashValue(sum, v.Index(i))
		}
		return sum
	case reflect.Map:
		entries := digest.Sum(0) // order-independent
		for entry := v.MapRange(); entry.Next(); {
			entries += hashValue(hashValue(0, entry.Key()), entry.Value())
		}
		return sum.Numbers(int64(v.Len()), int64(entries))
	case reflect.Struct:
		for i := range v.NumField() {
			if !unhashedFields[v.Type().Field(i).Name] {
				sum = hashValue(sum, v.Field(i))
			}
		}
		return sum
	}
	panic(fmt.Sprintf("properties: a %s cannot be compared", v.Type()))
}

// unhashedFields hold a run's position in its journal, not what happened, or repeat other fields.
var unhashedFields = map[string]bool{"Journal": true, "verdict": true, "step": true, "indexes": true}
