// Package released is the comparison of release 2dcb4231, whose approvals name no cause. Whatever
// such a line approves must stay approved in any later wording, so a run that has one is also
// compared in the old way. Do not change its results.
package released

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

func columnOf(r record, field string) column {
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
func (m *Masks) Learn(states [][]state.Record) {
	var runs [][]record
	for _, records := range states {
		runs = append(runs, flattened(records))
	}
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

func valuesOf(records []record) map[column]map[string]bool {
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

// Snapshot is a masked state. It counts equal records under their text.
type Snapshot map[string]*counted

type counted struct {
	record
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
	for _, r := range flattened(records) {
		if ignores(column{source: r.Source}) {
			continue
		}
		kept := record{r.Kind, r.Source, map[string]string{}}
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

func (s Snapshot) add(r record) {
	var text strings.Builder
	text.WriteString(r.Source)
	for _, field := range slices.Sorted(maps.Keys(r.Fields)) {
		text.WriteString("\x00" + field + "=" + r.Fields[field])
	}
	if s[text.String()] == nil {
		s[text.String()] = &counted{record: r}
	}
	s[text.String()].count++
}
