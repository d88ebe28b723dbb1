// Package outcome compares what a run leaves behind with what runs without faults leave. The
// application's own behaviour is its specification, as in Sieve (Sun et al., OSDI 2022).
//
// [Learn] finds the [Form] in which those runs are equal, whatever their clocks and random numbers.
// [Form.Compare] lists how another run differs in that form. A difference and its [Cause] make an
// [Ending], which [Approvals] judges.
package outcome

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// What stands for a word that differs between runs.
const (
	anID      = "‹id›"
	aTime     = "‹time›"
	anything  = "‹any›"
	markBegin = "‹"
)

// IsMasked reports whether a value in canonical form has a word that differs between runs.
func IsMasked(value string) bool { return strings.Contains(value, markBegin) }

// AreAlike reports whether two values in canonical form show no difference. One that cannot be
// compared is like any other, since a value that all references happen to share stays unmasked.
func AreAlike(a, b string) bool {
	return a == b || (a == anything && b != "") || (b == anything && a != "")
}

// Form is the canonical form of an application's state. It is read-only once it is learned. The
// zero value takes everything literally.
type Form struct {
	layout
	ignored *Ignored
	// fixed has the values and the words that are in every run. So the rows of a prior state keep
	// their IDs.
	fixed map[column]set
	// ids has the values and the words that some workload has shown to be IDs. Another workload,
	// with fewer variations, may have them in all its runs.
	ids   map[column]set
	slots map[place]*slot
	// varying has the columns with a slot, and worded those with a value such as "paid".
	varying, worded map[column]bool
	// unchecked has the columns in which the runs without faults differ all the same. One without a
	// path is a whole source.
	unchecked map[column]bool
	// shuffled has the columns whose words have no order. One without a path is a list of Redis.
	shuffled map[column]bool
	// ordered has the arrays whose order is compared.
	ordered map[column]bool
	// unique has the slots in which no run without faults has an ID twice.
	unique map[*slot]bool
	// timed has the sources with an expiry, and says for each whether the references agree on it.
	timed map[string]bool
	// uncommon has the names of the columns that a [Common] leaves out.
	uncommon set
	// known has records that every run leaves, by rawText. Most of a large state is of that kind.
	known map[string]*shaped
}

// slot is a place whose words differ between runs, apart from a prefix and a suffix.
type slot struct {
	prefix, suffix string
	// mark replaces the word. It is empty if the schedule decides the word, which then stays.
	mark string
	// unit is that of a Unix time.
	unit time.Duration
	// lengths has those of its IDs, and hasWords says that one of them has looked like a word.
	lengths  map[int]bool
	hasWords bool
	// domain is the same for the slots that share their IDs. It is nil if no other column has them.
	domain *slot
}

// shaped is a record in canonical form.
type shaped struct {
	*thing
	kind   state.Kind
	source string
	// replaced has the IDs and the times that its text lacks.
	replaced []replaced
	// sequences has the order of each array, which its text lacks too.
	sequences []sequence
}

// replaced is a word that a mark stands for.
type replaced struct {
	*slot
	column column
	// where tells it from the other words of its record.
	where string
	// word is its whole text, and id what is left without the prefix of a kind.
	word, id string
	time     time.Time
}

// Listing is the state that a run has left.
type Listing struct {
	// Records has the data, and Lags the records of the kind state.Lag.
	Records []state.Record
	Lags    []state.Record `json:",omitempty"`
	// Omitted has the records that are not compared.
	Omitted []state.Record `json:",omitempty"`
	// Start is the run's wall clock at its beginning. Lasted is how far any clock has moved since.
	Start  time.Time
	Lasted time.Duration
}

// With returns a listing whose Records also have the selected ones of Omitted.
func (l Listing) With(selects func(state.Record) bool) Listing {
	l.Records = slices.Clip(l.Records)
	for _, r := range l.Omitted {
		if selects(r) {
			l.Records = append(l.Records, r)
		}
	}
	return l
}

// Snapshot is a state in canonical form.
type Snapshot struct {
	// classes has the equal records under their text.
	classes map[string]*class
	// lists has the texts of each list's elements, in their order. The inner key is that of the
	// store, since the lists of several random keys have one canonical key.
	lists map[list]map[string][]string
	// lags has the columns of the records of the kind state.Lag.
	lags   []column
	start  time.Time
	lasted time.Duration
}

type class struct {
	*shaped
	count int
	// replaced and sequences are those of all its records.
	replaced  []replaced
	sequences []sequence
	// ttls has the TTL of each of its records, if they expire.
	ttls []time.Duration
}

// list is a key whose elements have an order.
type list struct{ source, key string }

// Apply returns the snapshot of a state.
func (f *Form) Apply(listing Listing) *Snapshot {
	s := &Snapshot{classes: map[string]*class{}, lists: map[list]map[string][]string{}, start: listing.Start, lasted: listing.Lasted}
	leftOut := map[column]bool{}
	for _, r := range listing.Records {
		record := f.known[rawText(r)]
		if record == nil {
			record = f.canonical(r, leftOut)
		}
		if record == nil {
			continue
		}
		s.add(record, r.TTL)
		if r.Position > 0 && !f.shuffled[column{source: record.source}] {
			s.addToList(record, r.Get(state.KeyField))
		}
	}
	for _, r := range listing.Lags {
		if c := (column{f.SourceOf(r), r.Values[0].Name}); !f.ignored.matches(c.String()) {
			s.lags = append(s.lags, c)
		}
	}
	return s
}

func (s *Snapshot) addToList(record *shaped, storedKey string) {
	key := list{record.source, record.fields[state.KeyField]}
	if s.lists[key] == nil {
		s.lists[key] = map[string][]string{}
	}
	s.lists[key][storedKey] = append(s.lists[key][storedKey], record.text)
}

func (s *Snapshot) add(record *shaped, ttl time.Duration) {
	c := s.classes[record.text]
	if c == nil {
		c = &class{shaped: record}
		s.classes[record.text] = c
	}
	c.count++
	c.replaced = append(c.replaced, record.replaced...)
	c.sequences = append(c.sequences, record.sequences...)
	if ttl > 0 {
		c.ttls = append(c.ttls, ttl)
	}
}

// Equal reports whether two snapshots have the same records, whatever their IDs and times.
func (s *Snapshot) Equal(other *Snapshot) bool {
	return maps.EqualFunc(s.classes, other.classes, func(a, b *class) bool { return a.count == b.count })
}

// IsAmong reports whether each of its records is in one of the other snapshots too.
func (s *Snapshot) IsAmong(others []*Snapshot) bool {
	for text := range s.classes {
		if !slices.ContainsFunc(others, func(other *Snapshot) bool { return other.count(text) > 0 }) {
			return false
		}
	}
	return true
}

// rawText is the same for records that are stored alike.
func rawText(r state.Record) string {
	var text strings.Builder
	text.WriteString(r.Source)
	if r.TTL > 0 {
		text.WriteString(expires)
	}
	for _, value := range r.Values {
		text.WriteString("\x00" + value.Name + "\x00")
		text.WriteString(value.Text)
	}
	return text.String()
}

// normalizer brings one record into canonical form.
type normalizer struct {
	*Form
	source string
	// leftOut remembers which columns are ignored, since matching patterns is slow. It may be nil.
	leftOut map[column]bool
	// sequences collects those of the record.
	sequences *[]sequence
}

// canonical returns nil for a record that is not compared.
func (f *Form) canonical(r state.Record, leftOut map[column]bool) *shaped {
	d := f.decoder(r)
	n := normalizer{Form: f, source: d.source, leftOut: leftOut, sequences: new([]sequence)}
	if n.ignores("") || f.unchecked[column{source: d.source}] {
		return nil
	}
	t := d.record(r)
	words := n.normalize(t)
	t.text = d.source + t.text
	if t.ttl > 0 {
		t.text += expires
	}
	return &shaped{thing: t, kind: r.Kind, source: d.source, replaced: words, sequences: *n.sequences}
}

func (n normalizer) ignores(path string) bool {
	c := column{n.source, path}
	ignored, known := n.leftOut[c]
	if known {
		return ignored
	}
	ignored = n.uncommon[c.String()] || n.ignored.matches(c.String())
	if n.leftOut != nil {
		n.leftOut[c] = ignored
	}
	return ignored
}

// normalize changes a thing in place, and gives it its text.
func (n normalizer) normalize(t *thing) (all []replaced) {
	var text strings.Builder
	for _, path := range slices.Sorted(maps.Keys(t.fields)) {
		if n.ignores(path) {
			delete(t.fields, path)
			continue
		}
		value, words := n.value(column{n.source, path}, t.fields[path])
		t.fields[path] = value
		all = append(all, words...)
		text.WriteString("\x00" + path + "=" + value)
	}
	for _, path := range slices.Sorted(maps.Keys(t.lists)) {
		if n.ignores(path) || n.unchecked[column{n.source, path + anyItems}] {
			delete(t.lists, path)
			continue
		}
		items := t.lists[path]
		for _, item := range items {
			for _, word := range n.normalize(item) {
				word.where = item.text + word.where
				all = append(all, word)
			}
		}
		if t.arrays[path] {
			n.noteSequence(path, items)
		}
		slices.SortFunc(items, func(a, b *thing) int { return strings.Compare(a.text, b.text) })
		text.WriteString("\x00" + path + "[")
		for _, item := range items {
			text.WriteString(item.text + "\x01")
		}
		text.WriteString("]")
	}
	t.text = text.String()
	return all
}

// anyItems follows the path of a list whose items are not checked.
const anyItems = "[]"

// value returns a text with a mark for each ID and time.
func (f *Form) value(c column, text string) (_ string, all []replaced) {
	switch {
	case f.fixed[c][text] && !f.shuffled[c], text == "":
		return text, nil
	case f.unchecked[c]:
		return anything, nil
	case f.varying[c]:
		text = replaceVarying(c, text, f.fixed[c], func(at place, word string) string {
			s := f.slots[at]
			found, ok := s.read(word)
			if !ok {
				return word
			}
			found.column = c
			found.where = c.path + strings.Repeat("'", len(all))
			all = append(all, found)
			return s.prefix + s.mark + s.suffix
		})
	}
	if f.shuffled[c] {
		text = sortedWords(text)
	}
	return text, all
}

func sortedWords(text string) string {
	return strings.Join(slices.Sorted(slices.Values(wordOfText.FindAllString(text, -1))), " ")
}

// kindOfID matches a prefix such as "run-". A column may have IDs of several kinds.
var kindOfID = regexp.MustCompile(`^[a-z]{2,7}[-_]`)

// read reports false for a word that is not of the slot's kind. The slot may be nil.
func (s *slot) read(word string) (found replaced, ok bool) {
	if s == nil || s.mark == "" {
		return found, false
	}
	core, hasPrefix := strings.CutPrefix(word, s.prefix)
	core, hasSuffix := strings.CutSuffix(core, s.suffix)
	if !hasPrefix || !hasSuffix {
		return found, false
	}
	found = replaced{slot: s, word: word, id: core}
	switch s.mark {
	case aTime:
		found.time, ok = parseTime(core, s.unit)
		return found, ok && !isZero(core)
	case anID:
		found.id = strings.TrimPrefix(core, kindOfID.FindString(core))
		isPlaceholder := isWord(core) && !s.hasWords && !s.lengths[len(core)] // such as "unknown"
		return found, !isZero(core) && !isPlaceholder
	}
	return found, true
}

// SourceOf returns the source of a record as differences name it.
func (f *Form) SourceOf(r state.Record) string { return f.sources.general(r.Source) }

// Sum identifies a record as Record.Is does. It is 0 for one that is not compared.
func (f *Form) Sum(r state.Record) uint64 {
	if record := f.canonical(r, nil); record != nil {
		return record.sum()
	}
	return 0
}

// Varies reports whether a field is not compared, since runs without faults differ in it.
func (f *Form) Varies(source, path string) bool { return f.unchecked[column{source, path}] }

// Ignores reports whether the user has ignored a name. The form may be nil.
func (f *Form) Ignores(name string) bool { return f != nil && f.ignored.matches(name) }

// Normalized lists the columns that have IDs, those that have times, and those that are not
// compared although the user has not ignored them.
func (f *Form) Normalized() (ids, times, unchecked []string) {
	byMark := map[string]set{anID: {}, aTime: {}, anything: {}, "": {}}
	for c := range f.unchecked {
		byMark[anything][strings.TrimSuffix(c.String(), anyItems)] = true
	}
	for source, isAgreed := range f.timed {
		if isAgreed {
			byMark[aTime][expiryOf(source).String()] = true
		} else {
			byMark[anything][expiryOf(source).String()] = true
		}
	}
	for at, s := range f.slots {
		if !f.unchecked[at.column] && !f.unchecked[column{source: at.source}] {
			byMark[s.listedAs()][at.column.String()] = true
		}
	}
	listed := func(mark string) []string {
		return slices.DeleteFunc(slices.Sorted(maps.Keys(byMark[mark])), f.ignored.matches)
	}
	return listed(anID), listed(aTime), listed(anything)
}

// listedAs takes a word that is too long for an ID for an encoded record with an ID in it, as gob
// makes. Nothing else in that is compared.
func (s *slot) listedAs() (mark string) {
	const longestID = 128
	for length := range s.lengths {
		if s.mark == anID && len(s.prefix)+length+len(s.suffix) > longestID {
			return anything
		}
	}
	return s.mark
}
