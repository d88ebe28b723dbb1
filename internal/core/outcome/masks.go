// Package outcome compares what a run leaves behind with what runs without faults leave. The
// application's own behaviour is its specification, as in Sieve (Sun et al., OSDI 2022).
//
// [Masks] learns which values are times or random IDs, [Compare] lists the differences that remain,
// and [Approvals] has those that the user has found harmless.
package outcome

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// masked stands for a value that differs between runs.
const masked = "*"

type column struct{ source, field string }

func columnOf(r state.Record, field string) column {
	field, _, _ = strings.Cut(field, "#") // the elements of an array are one column
	return column{r.Source, field}
}

func (c column) String() string { return c.source + "." + c.field }

// Masks says what a comparison leaves out.
type Masks struct {
	// varying has the columns with a value that differs between runs, and fixed those of their
	// values that do not. So the rows of a prior state keep their IDs, and a time that is never set
	// shows.
	varying map[column]bool
	fixed   map[column]map[string]bool
	// growing has the sources that gain records as time passes, such as a log of heartbeats.
	growing map[string]bool
	ignored []*regexp.Regexp
}

// NewMasks takes the names of the tables and fields to ignore, in which * matches anything.
func NewMasks(ignore []string) *Masks {
	m := &Masks{varying: map[column]bool{}, fixed: map[column]map[string]bool{}, growing: map[string]bool{}}
	for _, name := range ignore {
		pattern := strings.ReplaceAll(regexp.QuoteMeta(strings.ToValidUTF8(name, "*")), `\*`, ".*")
		m.ignored = append(m.ignored, regexp.MustCompile("^"+pattern+`($|\.)`))
	}
	return m
}

func (m *Masks) ignores(name string) bool {
	return slices.ContainsFunc(m.ignored, func(pattern *regexp.Regexp) bool { return pattern.MatchString(name) })
}

// Learn takes what one workload has left in runs with other seeds and times, each longer than the
// one before. Further runs of any length may follow the first three.
func (m *Masks) Learn(runs [][]state.Record) {
	sizes := make([]map[string]int, len(runs))
	seen := map[column]map[string]int{} // in how many runs
	for i, run := range runs {
		sizes[i] = map[string]int{}
		for _, r := range run {
			sizes[i][r.Source]++
		}
		for c, values := range valuesOf(run) {
			if seen[c] == nil {
				seen[c] = map[string]int{}
			}
			for value := range values {
				seen[c][value]++
			}
		}
	}
	for c, values := range seen {
		m.learnColumn(c, values, len(runs))
		if len(runs) >= 3 && sizes[0][c.source] < sizes[1][c.source] && sizes[1][c.source] < sizes[2][c.source] {
			m.growing[c.source] = true
		}
	}
}

// learnColumn masks words only if each run has its own. Fewer are states that a race decides.
func (m *Masks) learnColumn(c column, values map[string]int, runs int) {
	if m.fixed[c] == nil {
		m.fixed[c] = map[string]bool{}
	}
	words := 0
	for value, count := range values {
		switch {
		case count == runs:
			m.fixed[c][value] = true
		case isWord(value):
			words++
		default:
			m.varying[c] = true
		}
	}
	if words >= 3 {
		m.varying[c] = true
	}
}

func valuesOf(records []state.Record) map[column]map[string]bool {
	all := map[column]map[string]bool{}
	for _, r := range records {
		for field, value := range r.Fields {
			c := columnOf(r, field)
			if all[c] == nil {
				all[c] = map[string]bool{}
			}
			all[c][value] = true
		}
	}
	return all
}

// Growing lists the sources that are not compared at all, although the user has not ignored them.
func (m *Masks) Growing() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.growing)), m.ignores)
}

// Names lists the fields whose values are masked.
func (m *Masks) Names() []string {
	var names []string
	for c := range m.varying {
		if !m.growing[c.source] {
			names = append(names, c.String())
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(names, m.ignores)
}

// Snapshot is a masked state. It counts equal records under their text.
type Snapshot map[string]*counted

type counted struct {
	state.Record
	count int
}

// Apply returns the snapshot of a state.
func (m *Masks) Apply(records []state.Record) Snapshot {
	ignored := map[column]bool{}
	ignores := func(c column) bool {
		if _, known := ignored[c]; !known {
			ignored[c] = m.growing[c.source] || m.ignores(strings.TrimSuffix(c.String(), "."))
		}
		return ignored[c]
	}
	snapshot := Snapshot{}
	for _, r := range records {
		if ignores(column{source: r.Source}) {
			continue
		}
		kept := state.New(r.Kind, r.Source)
		for field, value := range r.Fields {
			switch c := columnOf(r, field); {
			case ignores(c):
			case m.varying[c] && !m.fixed[c][value] && !isEmpty(value):
				kept.Fields[field] = masked
			default:
				kept.Fields[field] = value
			}
		}
		snapshot.add(kept)
	}
	return snapshot
}

func (s Snapshot) add(r state.Record) {
	var text strings.Builder
	text.WriteString(r.Source)
	for _, field := range slices.Sorted(maps.Keys(r.Fields)) {
		text.WriteString("\x00" + field + "=" + r.Fields[field])
	}
	if s[text.String()] == nil {
		s[text.String()] = &counted{Record: r}
	}
	s[text.String()].count++
}

// Equal reports whether two snapshots have the same records.
func (s Snapshot) Equal(other Snapshot) bool {
	return maps.EqualFunc(s, other, func(a, b *counted) bool { return a.count == b.count })
}
