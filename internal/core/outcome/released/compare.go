package released

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Difference is one way in which a run has ended otherwise than its reference.
type Difference struct{ Source, Line string }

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
func Compare(want, got Snapshot) []Difference {
	var all []Difference
	lacking := want.surplus(got)
	for source, extra := range got.surplus(want) {
		for _, text := range extra {
			r := got[text].record
			switch {
			case want[text] != nil && (r.Kind == state.Call || len(lacking[source]) == 0):
				all = append(all, doubled(r))
			case len(lacking[source]) == 0:
				all = append(all, added(r))
			default:
				rest := lacking[source]
				i := nearest(r, rest, want)
				all = append(all, changes(want[rest[i]].record, r)...)
				rest[i] = rest[0]
				lacking[source] = rest[1:]
			}
		}
	}
	for _, texts := range lacking {
		for _, text := range texts {
			all = append(all, missing(want[text].record))
		}
	}
	slices.SortFunc(all, func(a, b Difference) int { return strings.Compare(a.Line, b.Line) })
	return slices.Compact(all)
}

// maxCandidates keeps a comparison linear when a run has changed every row.
const maxCandidates = 16

// nearest returns the index of the record that the given one most likely was.
func nearest(r record, candidates []string, in Snapshot) int {
	best, fewest := 0, 0
	for i, text := range candidates[:min(len(candidates), maxCandidates)] {
		if count := len(differingFields(in[text].record, r)); i == 0 || count < fewest {
			best = i
			fewest = count
		}
	}
	return best
}

func differingFields(a, b record) (fields []string) {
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

// answerField is the one field of an answer. Its value is a phrase such as "is accepted".
const answerField = "answer"

func changes(want, got record) (all []Difference) {
	if got.Kind == state.Answer {
		return []Difference{added(got)}
	}
	for _, field := range differingFields(want, got) {
		all = append(all, Difference{got.Source, changed(columnOf(got, field), want.Fields[field], got.Fields[field])})
	}
	return all
}

func missing(r record) Difference {
	switch r.Kind {
	case state.Read: // a cache may have saved it
		return Difference{Source: r.Source, Line: r.Source + " is not called"}
	case state.Call:
		return Difference{Source: r.Source, Line: r.Source + " is missing"}
	}
	return Difference{Source: r.Source, Line: fmt.Sprintf("%s lacks its %s%s", r.Source, r.Kind, wordsOf(r))}
}

func doubled(r record) Difference {
	if r.Kind == state.Call {
		return Difference{Source: r.Source, Line: r.Source + " is repeated"}
	}
	return Difference{Source: r.Source, Line: fmt.Sprintf("%s repeats its %s%s", r.Source, r.Kind, wordsOf(r))}
}

func added(r record) Difference {
	if r.Kind == state.Answer {
		return Difference{Source: r.Source, Line: r.Source + " " + r.Fields[answerField]}
	}
	return Difference{Source: r.Source, Line: fmt.Sprintf("%s has another %s%s", r.Source, r.Kind, wordsOf(r))}
}

// wordsOf tells a failed attempt from a second success, without any value that may vary.
func wordsOf(r record) string {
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
