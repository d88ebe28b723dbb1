package outcome

// One clause for each record that differs.

import (
	"cmp"
	"hash/fnv"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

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
		all = append(all, changeOf(Record{}, change))
	}
	// A lag may only follow from a record that differs, unless that has a mere note of a try.
	mayCauseLag := func(d Difference) bool { return len(d.Records) == 0 || d.Records[0].Tries == 0 }
	if !slices.ContainsFunc(all, mayCauseLag) {
		for _, change := range c.newLags() {
			all = append(all, changeOf(Record{}, change))
		}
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
		d := of.difference(OtherAnswer, surplus[0].fields[answerField])
		if len(lacking) > 0 && lacking[0].fields[answerField] != (Answer{IsAccepted: true}).String() {
			d = d.Because("in the reference it " + lacking[0].fields[answerField])
		}
		return []Difference{d}
	}
	if of.kind == state.Answer {
		return []Difference{of.difference(NotSent)}
	}
	isObject := func(t *thing) bool { return t.fields[state.ObjectField] != "" }
	if of.kind == state.Definition && len(slices.DeleteFunc(slices.Concat(lacking, surplus), isObject)) > 0 {
		lacking = slices.DeleteFunc(lacking, isObject)
		surplus = slices.DeleteFunc(surplus, isObject)
	}
	var extra []*thing
	if of.kind == state.Call { // a second copy of one call is no other call that has gone wrong
		extra = slices.DeleteFunc(slices.Clone(surplus), func(t *thing) bool { return c.want.count(t.text) == 0 })
		surplus = without(surplus, extra)
	}
	paired := pairer{}.pair(lacking, surplus)
	for _, pair := range paired.changed {
		switch want, got := pair[0], pair[1]; {
		case want.ttl > 0 && got.ttl == 0:
			extra = append(extra, got)
		case want.ttl == 0 && got.ttl > 0:
			paired.missing = append(paired.missing, want)
		default:
			c.was[got.text] = want.text
			if changes := c.changes(of.source, pair, false); of.kind != state.Call || !onlyAddCredentials(changes) {
				all = append(all, changeOf(Record{Noun: of.kind, Was: want.sum(), Is: got.sum(), Expires: got.ttl > 0}, changes...))
			}
		}
	}
	paired.missing = slices.DeleteFunc(paired.missing, c.mayHaveExpired)
	paired.extra = slices.DeleteFunc(paired.extra, c.isLeftover)
	if len(paired.missing) > 0 {
		all = append(all, c.missing(of, paired.missing))
	}
	for _, t := range append(extra, paired.extra...) {
		all = append(all, c.extra(of, t))
	}
	return all
}

var credentialName = regexp.MustCompile(`(?i)^(client_(id|secret|assertion\w*)|api_?key|access_token)$`)

// onlyAddCredentials reports whether a call has its credentials in its body, where the reference
// has them in a header, which is not compared. x/oauth2 tries that after a host has refused a call.
func onlyAddCredentials(changes []change) bool {
	return !slices.ContainsFunc(changes, func(c change) bool { return c.kind != IsSet || !credentialName.MatchString(c.path) })
}

// difference returns one about records of this source.
func (s *shaped) difference(kind Kind, details ...string) Difference {
	d := kind.Of(s.source, details...)
	d.Source = s.source
	d.IsCall = s.kind == state.Call
	return d
}

// missing tells losing all that the workload has made from losing a part, which is how a missing
// transaction shows. It names no exact number, or each step of a loop would be an outcome.
func (c *comparison) missing(of *shaped, lost []*thing) (d Difference) {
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
		d = of.difference(NotCalled)
	case of.kind == state.Definition: // a migration makes it before the workload
		d = of.difference(Lacks, "its ", plural(of.kind, len(lost)), words)
	case of.kind != state.Call && slices.ContainsFunc(lost, isOld):
		d = of.difference(HasLost, "an earlier ", string(of.kind), words)
	default:
		d = Loss(of.source, of.kind, len(lost), made, words)
	}
	d.Diff = c.diffOfRecords("-", of.source, lost)
	for _, t := range lost {
		d.Records = append(d.Records, Record{Noun: of.kind, Was: t.sum(), Words: c.allWordsOf(of.source, t), Expires: t.ttl > 0})
	}
	return d
}

// Loss returns the difference of losing some of the records that were made. words may be empty.
func Loss(source string, noun state.Kind, lost, made int, words string) Difference {
	of := shaped{source: source, kind: noun}
	switch {
	case noun == state.Call && lost >= made:
		return of.difference(CallMissing)
	case noun == state.Call && lost == 1:
		return of.difference(CallMissing, " once")
	case noun == state.Call:
		return of.difference(CallMissing, " several times")
	case made == 1:
		return of.difference(Lacks, "its ", string(noun), words)
	case lost >= made:
		return of.difference(Lacks, "all its ", plural(noun, made), words)
	case lost == 1:
		return of.difference(Lacks, "one of its ", plural(noun, made), words)
	}
	return of.difference(Lacks, "several of its ", plural(noun, made), words)
}

// sum identifies a thing in canonical form. It is never 0.
func (t *thing) sum() uint64 {
	hash := fnv.New64a()
	hash.Write([]byte(t.text))
	return hash.Sum64() | 1
}

func (c *comparison) extra(of *shaped, t *thing) (d Difference) {
	switch {
	case c.want.count(t.text) == 0:
		d = of.difference(HasAnother, "", string(of.kind), c.wordsOf(of.source, t))
	case of.kind == state.Call:
		d = of.difference(CallRepeated)
	default:
		d = of.difference(Repeats, "its ", string(of.kind), c.wordsOf(of.source, t))
	}
	if d.IsCall {
		d.Class = Doubled
	}
	d.Diff = c.diffOfRecords("+", of.source, []*thing{t})
	d.Records = []Record{{Noun: of.kind, Is: t.sum(), Words: c.allWordsOf(of.source, t), Expires: t.ttl > 0}}
	if d.Kind == HasAnother && of.kind == state.Element && t.ttl == 0 { // the reference may have the same key, with an expiry
		return d.Because("it never expires")
	}
	return d
}

// maxWords and maxChanges keep the clause of a large record short.
const maxWords, maxChanges = 2, 3

// wordsOf tells a failed attempt from a second success, by words that the things share.
func (f *Form) wordsOf(source string, things ...*thing) string {
	return withWords(f.allWordsOf(source, things...))
}

func (f *Form) allWordsOf(source string, things ...*thing) (words []string) {
	for _, path := range slices.Sorted(maps.Keys(things[0].fields)) {
		value := things[0].fields[path]
		differs := func(t *thing) bool { return t.fields[path] != value }
		isPlain := !strings.Contains(path, ".") && f.isSayable(column{source, path}, value)
		if isPlain && !slices.ContainsFunc(things, differs) {
			words = append(words, path+" "+literal(value))
		}
	}
	return words
}

func withWords(words []string) string {
	if len(words) == 0 {
		return ""
	}
	return " with " + strings.Join(words[:min(len(words), maxWords)], ", ")
}

// changeOf is clauseOf with the record.
func changeOf(r Record, changes ...change) Difference {
	telling := slices.Clone(changes)
	if slices.ContainsFunc(changes, func(c change) bool { return c.kind == OtherWord }) {
		telling = slices.DeleteFunc(telling, func(c change) bool { return c.setsTime })
	}
	r.Clause = clauseOf(telling...).Line
	r.IsOfTimes = !slices.ContainsFunc(changes, func(c change) bool { return !c.movesTime })
	r.IsTally = isTally(changes)
	r.Tries = triesOf(changes)
	for _, c := range changes {
		r.Fields = withOnce(r.Fields, c.path)
		r.Changes = withOnce(r.Changes, c.kind)
		r.ByField = append(r.ByField, FieldChange{clauseOf(c), c.rise == 1})
		r.IsMarked = r.IsMarked || c.marks
		r.HasRisen = r.HasRisen || (c.rise > 0 && !c.fillsBlank)
		r.IsShorter = r.IsShorter || c.isShorter
		r.HasLink = r.HasLink || c.isLink
	}
	d := clauseOf(changes...)
	d.Records = []Record{r}
	return d
}

func isTally(changes []change) bool {
	others := slices.DeleteFunc(slices.Clone(changes), func(c change) bool { return c.movesTime || c.setsTime })
	return len(others) > 0 && !slices.ContainsFunc(others, func(c change) bool { return c.rise != 1 })
}

// triesOf returns Record.Tries.
func triesOf(changes []change) (tries float64) {
	for _, c := range changes {
		switch {
		case c.fillsBlank:
			tries = max(tries, 1)
		case c.rise >= 1:
			tries = max(tries, c.rise)
		case !c.movesTime && !(c.setsTime && c.marks):
			return 0
		}
	}
	return tries
}

// clauseOf joins the changes of one record.
func clauseOf(changes ...change) Difference {
	slices.SortStableFunc(changes, func(a, b change) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), strings.Compare(a.path, b.path), strings.Compare(a.says(), b.says()))
	})
	changes = slices.CompactFunc(changes, func(a, b change) bool { return a.column == b.column && a.says() == b.says() })
	first := changes[0]
	d := first.kind.Of(first.name(), first.details...)
	d.Source = first.source
	for i, c := range changes {
		d.Diff = append(d.Diff, c.diff...)
		switch {
		case i == maxChanges:
			d.Line += " " + MoreFields.says()
		case 0 < i && i < maxChanges:
			d.Line += " and " + strings.TrimSuffix(c.path, anyItems) + " " + c.says()
		}
	}
	return d
}
