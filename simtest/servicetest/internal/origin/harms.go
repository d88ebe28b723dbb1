package origin

// The words by which an approval names a symptom. They count the records of one step, and quote a
// value only where it tells records apart. So neither another step nor a new column changes them.

import (
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
)

func (t *tracer) describe(items []*item) {
	type part struct {
		step   int
		source string
	}
	lost := map[part]int{}
	for _, it := range items {
		if it.record != nil && it.record.IsMissing() {
			lost[part{it.step, it.source()}]++
		}
	}
	for _, it := range items {
		it.Harm, it.Words = t.harmOf(it, lost[part{it.step, it.source()}])
	}
}

// harmOf takes the number of records that the item's step has lost in its source.
func (t *tracer) harmOf(it *item, lost int) (harm string, words []string) {
	d, r := it.difference, it.record
	switch {
	case r == nil, d.Kind == outcome.NotCalled:
		return t.clauseOf(d), nil
	case r.Clause != "":
		return r.Clause, nil
	case d.Kind == outcome.HasAnother:
		return d.Kind.Of(d.Source, "", string(r.Noun)).Line, r.Words
	case d.Kind == outcome.HasLost:
		return d.Kind.Of(d.Source, "an earlier ", string(r.Noun)).Line, r.Words
	}
	made := t.task(it.step).made(d.Source)
	if made != 1 && made != lost {
		words = r.Words
	}
	switch d.Kind {
	case outcome.CallRepeated:
		return d.Line, words
	case outcome.Repeats:
		return d.Kind.Of(d.Source, "its ", string(r.Noun)).Line, words
	}
	return outcome.Loss(d.Source, r.Noun, lost, max(1, made), "").Line, words
}

// clauseOf leaves out the position in the name of a step, which an earlier step would shift.
func (t *tracer) clauseOf(d outcome.Difference) string {
	for _, s := range t.run.Steps {
		if s.Name == d.Subject {
			return s.Route + strings.TrimPrefix(d.Line, s.Name)
		}
	}
	return d.Line
}
