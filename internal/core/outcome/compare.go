package outcome

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Class orders differences, the likeliest harm first.
type Class int

// The classes.
const (
	Missing Class = iota
	Doubled
	Unsettled
	Changed
)

// Difference is one way in which a run has ended otherwise than its reference.
type Difference struct {
	Class Class
	// Line identifies it. Detail has values that may vary with the fault, or is empty.
	Line, Detail string
}

// Outcome is all differences of a run, in order. It is empty for the reference itself.
type Outcome []Difference

// NotSettled is the difference of a run whose state goes on changing.
var NotSettled = Difference{Class: Unsettled, Line: "the run does not settle"}

// Of puts differences in order, each once.
func Of(all ...Difference) Outcome {
	slices.SortFunc(all, func(a, b Difference) int {
		return cmp.Or(cmp.Compare(a.Class, b.Class), strings.Compare(a.Line, b.Line), strings.Compare(a.Detail, b.Detail))
	})
	return slices.CompactFunc(all, func(a, b Difference) bool { return a.Line == b.Line })
}

// Line identifies the outcome, as the file of approved ones has it.
func (o Outcome) Line() string {
	var lines []string
	for _, d := range o {
		lines = append(lines, d.Line)
	}
	return strings.Join(lines, "; ")
}

// String is Line with the details.
func (o Outcome) String() string {
	var lines []string
	for _, d := range o {
		if d.Detail != "" {
			d.Line += " (" + d.Detail + ")"
		}
		lines = append(lines, d.Line)
	}
	return strings.Join(lines, "; ")
}

// surplus returns the records that one snapshot has more often than the other, by their sources.
func (s Snapshot) surplus(other Snapshot) map[string][]string {
	texts := map[string][]string{}
	for text, r := range s {
		count := r.count
		if other[text] != nil {
			count -= other[text].count
		}
		for range count {
			texts[r.Source] = append(texts[r.Source], text)
		}
	}
	for _, ofSource := range texts {
		slices.Sort(ofSource)
	}
	return texts
}

// Compare returns how a snapshot differs from its reference.
func Compare(want, got Snapshot) Outcome {
	var all []Difference
	lacking := want.surplus(got)
	for source, extra := range got.surplus(want) {
		for _, text := range extra {
			r := got[text].Record
			switch {
			case want[text] != nil && (r.Kind == state.Call || len(lacking[source]) == 0):
				all = append(all, doubled(r))
			case len(lacking[source]) == 0:
				all = append(all, added(r))
			default:
				rest := lacking[source]
				i := nearest(r, rest, want)
				all = append(all, changes(want[rest[i]].Record, r)...)
				rest[i] = rest[0]
				lacking[source] = rest[1:]
			}
		}
	}
	for _, texts := range lacking {
		for _, text := range texts {
			all = append(all, missing(want[text].Record))
		}
	}
	return Of(all...)
}

// maxCandidates keeps a comparison linear when a run has changed every row.
const maxCandidates = 16

// nearest returns the index of the record that the given one most likely was.
func nearest(r state.Record, candidates []string, in Snapshot) int {
	best, fewest := 0, 0
	for i, text := range candidates[:min(len(candidates), maxCandidates)] {
		if count := len(differingFields(in[text].Record, r)); i == 0 || count < fewest {
			best = i
			fewest = count
		}
	}
	return best
}

func differingFields(a, b state.Record) (fields []string) {
	for field, value := range a.Fields {
		if b.Fields[field] != value {
			fields = append(fields, field)
		}
	}
	for field := range b.Fields {
		if a.Fields[field] == "" {
			fields = append(fields, field)
		}
	}
	return fields
}

// AnswerField is the one field of an answer. Its value is a phrase such as "is accepted".
const AnswerField = "answer"

func changes(want, got state.Record) (all []Difference) {
	if got.Kind == state.Answer {
		return []Difference{added(got)}
	}
	for _, field := range differingFields(want, got) {
		line, detail := changed(columnOf(got, field), want.Fields[field], got.Fields[field])
		all = append(all, Difference{Changed, line, detail})
	}
	return all
}

const isMissing, isRepeated = " is missing", " is repeated"

// Urgency is higher for the Line of an outcome that shows outside the application.
func Urgency(line string) int {
	switch {
	case strings.Contains(line, isMissing):
		return 2
	case strings.Contains(line, isRepeated):
		return 1
	}
	return 0
}

func missing(r state.Record) Difference {
	switch r.Kind {
	case state.Read: // a cache may have saved it
		return Difference{Class: Changed, Line: r.Source + " is not called"}
	case state.Call:
		return Difference{Class: Missing, Line: r.Source + isMissing}
	}
	return Difference{Class: Missing, Line: fmt.Sprintf("%s lacks its %s%s", r.Source, r.Kind, wordsOf(r))}
}

func doubled(r state.Record) Difference {
	if r.Kind == state.Call {
		return Difference{Class: Doubled, Line: r.Source + isRepeated}
	}
	return Difference{Class: Doubled, Line: fmt.Sprintf("%s repeats its %s%s", r.Source, r.Kind, wordsOf(r))}
}

func added(r state.Record) Difference {
	if r.Kind == state.Answer {
		return Difference{Class: Changed, Line: r.Source + " " + r.Fields[AnswerField]}
	}
	d := Difference{Class: Changed, Line: fmt.Sprintf("%s has another %s%s", r.Source, r.Kind, wordsOf(r))}
	if r.Kind == state.Element { // the reference may have the same key, with an expiry
		d.Detail = "it never expires"
	}
	return d
}

// wordsOf tells a failed attempt from a second success, without any value that may vary.
func wordsOf(r state.Record) string {
	var words []string
	for _, field := range slices.Sorted(maps.Keys(r.Fields)) {
		if value := r.Fields[field]; isWord(value) && !strings.ContainsAny(field, ".#") && !columnOf(r, field).isSecret() {
			words = append(words, field+" "+value)
		}
	}
	if len(words) == 0 {
		return ""
	}
	return " with " + strings.Join(words, ", ")
}
