package outcome

// One clause for each record that differs.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// AnswerField is the one field of an answer. Its value is a phrase such as "is accepted".
const AnswerField = "answer"

// NotSent ends the line of a request that a run has not come to.
const NotSent = " is not sent"

// comparison is that of a run with its reference. before is the state that the workload began with.
type comparison struct {
	*Form
	before, want, got *Snapshot
	// was has the text in the reference of each record that has changed, by its text in the run.
	was map[string]string
}

// Compare returns how a snapshot differs from its reference. before may be nil.
func (f *Form) Compare(before, want, got *Snapshot) Outcome {
	c := &comparison{Form: f, before: before, want: want, got: got, was: map[string]string{}}
	var all []Difference
	lacking, surplus := want.surplus(got), got.surplus(want)
	for _, source := range keysOf(lacking, surplus) {
		all = append(all, c.ofSource(lacking[source], surplus[source])...)
	}
	for _, change := range c.amongAlike() {
		all = append(all, clauseOf(change))
	}
	return Of(all...)
}

// changesBetween returns the fields and lists in which the records of two runs differ.
func (f *Form) changesBetween(want, got *Snapshot) (all []change) {
	c := &comparison{Form: f, want: want, got: got, was: map[string]string{}}
	lacking := want.surplus(got)
	for source, surplus := range got.surplus(want) {
		for _, pair := range (pairer{always: true}).pair(lacking[source], surplus).changed {
			all = append(all, f.changes(source, pair, true)...)
		}
	}
	return append(all, c.amongAlike()...)
}

func keysOf[V any](a, b map[string]V) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.Compact(keys)
}

func (c *comparison) ofSource(lacking, surplus []*thing) (all []Difference) {
	example := slices.Concat(lacking, surplus)[0].text
	of := cmp.Or(c.want.classes[example], c.got.classes[example]).shaped
	if of.kind == state.Answer && len(surplus) > 0 {
		return []Difference{{Class: Changed, Source: of.source, Line: of.source + " " + surplus[0].fields[AnswerField]}}
	}
	if of.kind == state.Answer {
		return []Difference{{Class: Changed, Source: of.source, Line: of.source + NotSent}}
	}
	var extra []*thing
	if of.kind == state.Call { // a second copy of one call is no other call that has gone wrong
		extra = slices.DeleteFunc(slices.Clone(surplus), func(t *thing) bool { return c.want.count(t.text) == 0 })
		surplus = without(surplus, extra)
	}
	paired := pairer{}.pair(lacking, surplus)
	for _, pair := range paired.changed {
		c.was[pair[1].text] = pair[0].text
		all = append(all, clauseOf(c.changes(of.source, pair, false)...))
	}
	if len(paired.missing) > 0 {
		all = append(all, c.missing(of, paired.missing))
	}
	for _, t := range append(extra, paired.extra...) {
		all = append(all, c.extra(of, t))
	}
	return all
}

// missing tells losing all that the workload has made from losing a part, which is how a missing
// transaction shows. It names no exact number, or each step of a loop would be an outcome.
func (c *comparison) missing(of *shaped, lost []*thing) Difference {
	d := Difference{Class: Missing, Source: of.source, IsCall: of.kind == state.Call, Diff: c.diffOfRecords("-", of.source, lost)}
	made := 0
	for text, class := range c.want.classes {
		if class.source == of.source {
			made += max(0, class.count-c.before.count(text))
		}
	}
	isOld := func(t *thing) bool { return c.got.count(t.text) < c.before.count(t.text) }
	words := c.wordsOf(of.source, lost...)
	switch {
	case of.kind == state.Read: // a cache may have saved it
		d.Class = Changed
		d.Line = "is not called"
	case of.kind == state.Call && len(lost) >= made:
		d.Line = "is missing"
	case of.kind == state.Call && len(lost) == 1:
		d.Line = "is missing once"
	case of.kind == state.Call:
		d.Line = "is missing several times"
	case of.kind == state.Definition: // a migration makes it before the workload
		d.Line = fmt.Sprintf("lacks its %s%s", plural(of.kind, len(lost)), words)
	case slices.ContainsFunc(lost, isOld):
		d.Line = fmt.Sprintf("has lost an earlier %s%s", of.kind, words)
	case made == 1:
		d.Line = fmt.Sprintf("lacks its %s%s", of.kind, words)
	case len(lost) >= made:
		d.Line = fmt.Sprintf("lacks all its %ss%s", of.kind, words)
	case len(lost) == 1:
		d.Line = fmt.Sprintf("lacks one of its %ss%s", of.kind, words)
	default:
		d.Line = fmt.Sprintf("lacks several of its %ss%s", of.kind, words)
	}
	d.Line = of.source + " " + d.Line
	return d
}

func (c *comparison) extra(of *shaped, t *thing) Difference {
	d := Difference{Class: Doubled, Source: of.source, IsCall: of.kind == state.Call, Diff: c.diffOfRecords("+", of.source, []*thing{t})}
	switch {
	case c.want.count(t.text) == 0:
		if !d.IsCall {
			d.Class = Changed
		}
		d.Line = fmt.Sprintf("%s has another %s%s", of.source, of.kind, c.wordsOf(of.source, t))
		if of.kind == state.Element { // the reference may have the same key, with an expiry
			d.Diff = append(d.Diff, "  it never expires")
		}
	case of.kind == state.Call:
		d.Line = of.source + " is repeated"
	default:
		d.Line = fmt.Sprintf("%s repeats its %s%s", of.source, of.kind, c.wordsOf(of.source, t))
	}
	return d
}

// maxWords and maxChanges keep the clause of a large record short.
const maxWords, maxChanges = 2, 3

// wordsOf tells a failed attempt from a second success, by words that the things share.
func (f *Form) wordsOf(source string, things ...*thing) string {
	var words []string
	for _, path := range slices.Sorted(maps.Keys(things[0].fields)) {
		value := things[0].fields[path]
		differs := func(t *thing) bool { return t.fields[path] != value }
		isPlain := !strings.Contains(path, ".") && f.isSayable(column{source, path}, value)
		if isPlain && len(words) < maxWords && !slices.ContainsFunc(things, differs) {
			words = append(words, path+" "+literal(value))
		}
	}
	if len(words) == 0 {
		return ""
	}
	return " with " + strings.Join(words, ", ")
}

// clauseOf joins the changes of one record.
func clauseOf(changes ...change) Difference {
	slices.SortStableFunc(changes, func(a, b change) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), strings.Compare(a.path, b.path), strings.Compare(a.says, b.says))
	})
	changes = slices.CompactFunc(changes, func(a, b change) bool { return a.column == b.column && a.says == b.says })
	first := changes[0]
	d := Difference{Class: first.class, Source: first.source, Line: first.name() + " " + first.says}
	for i, c := range changes {
		d.Diff = append(d.Diff, c.diff...)
		switch {
		case i == maxChanges:
			d.Line += " and more"
		case 0 < i && i < maxChanges:
			d.Line += " and " + strings.TrimSuffix(c.path, anyItems) + " " + c.says
		}
	}
	return d
}
