package window

// The window of a deploy: the line of one version that has written some data, and the line of the
// other that has met it.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/revision"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

type incarnation struct {
	process string
	life    int
}

// versions has the calls to stores of a run with a deploy.
type versions struct {
	*Trace
	calls []*step
	// isOld has the incarnations that have run a line of the old version.
	isOld map[incarnation]bool
	// counts has how often each line makes its call.
	counts map[string]int
}

// BetweenVersions returns the window of a run with a deploy. It prefers the tables in which the
// versions differ.
func (t *Trace) BetweenVersions(differing []string) Window {
	v := versions{Trace: t, isOld: map[incarnation]bool{}, counts: map[string]int{}}
	for _, s := range t.steps {
		if slices.ContainsFunc(s.lines, func(line finding.Source) bool { return revision.IsOld(line.Package) }) {
			v.isOld[incarnation{s.Process, s.life}] = true
		}
		if statement, result, ok := strings.Cut(s.text, " → "); s.isReport() && ok { // a store has refused to prepare it
			refused := *s
			refused.text = statement
			refused.failure = result
			v.calls = append(v.calls, &refused)
		}
		if !s.isReport() && s.Backend != faultspec.Network && !timeline.IsHandshake(s.Point) {
			v.calls = append(v.calls, s)
			v.counts[s.site()]++
		}
	}
	write, meets := v.latestPair(v.isBrokenBy)
	if write == nil {
		write, meets = v.latestPair(func(write, s *step) bool {
			isNamed := slices.ContainsFunc(differing, func(name string) bool { return strings.HasPrefix(name+".", write.object+".") })
			return isNamed && s.uses(write.object)
		})
	}
	if write == nil {
		write, meets = v.latestPair(func(write, s *step) bool { return s.uses(write.object) })
	}
	if write == nil { // it may have looked under another key
		write, meets = v.latestPair(func(write, s *step) bool { return s.Point == write.Point })
	}
	if write == nil {
		return Window{}
	}
	for { // work that is done twice has gone wrong at its first write, which should have been refused
		before, beforeMeets := v.writeBefore(write), v.writeBefore(meets)
		if write.Point != meets.Point || before == nil || beforeMeets == nil || before.Point != beforeMeets.Point {
			return v.tell(write, meets)
		}
		write = before
		meets = beforeMeets
	}
}

// writeBefore returns the last one of a call's goroutine, or nil.
func (v versions) writeBefore(call *step) *step {
	return last(v.calls, func(s *step) bool { return s.issued < call.issued && s.goroutine == call.goroutine && s.writesData() })
}

func (v versions) nameOf(s *step) string {
	if v.isOld[incarnation{s.Process, s.life}] {
		return "old"
	}
	return "new"
}

// latestPair returns the last write that a later call of the other version meets, with the first
// such call. It prefers a line of the user's that writes rarely, and so is no heartbeat.
func (v versions) latestPair(meets func(write, later *step) bool) (write, later *step) {
	const minPolls = 4
	for _, isWork := range []bool{true, false} {
		for i, write := range slices.Backward(v.calls) {
			if !write.writesData() || isWork != (len(write.lines) > 0 && v.counts[write.site()] < minPolls) {
				continue
			}
			if later := first(v.calls[i+1:], func(s *step) bool { return v.nameOf(s) != v.nameOf(write) && meets(write, s) }); later != nil {
				return write, later
			}
		}
	}
	return nil, nil
}

// writesData holds for each write of a transaction, and not for its commit.
func (s *step) writesData() bool {
	return s.applied > 0 && s.failure == "" && !s.IsToHost() && !s.isCommit() && (s.changes || s.Has(operation.Writes) || s.Access.Defines)
}

// isBrokenBy holds for a call about the table of a write that fails again and again, unlike one
// that a shutdown has cut off.
func (v versions) isBrokenBy(write, s *step) bool {
	table := write.object
	if s.failure == "" || table == "" || (s.object != table && !strings.Contains(s.text, table)) {
		return false
	}
	return slices.ContainsFunc(v.calls, func(other *step) bool { return other != s && other.failure == s.failure })
}

// uses reports whether a call finds data in a table, or changes its definition.
func (s *step) uses(table string) bool { return s.touches(table) && (s.hasData() || s.Access.Defines) }

func (s *step) hasData() bool {
	if s.Backend.Is(faultspec.Keys) {
		return s.applied > 0 && !s.Access.IsEmpty
	}
	return s.documents > 0 && (s.Has(operation.Reads) || s.Has(operation.Writes))
}

func (v versions) tell(write, meets *step) Window {
	writer, reader := v.nameOf(write), v.nameOf(meets)
	met := entry{meets, fmt.Sprintf("by the %s version", reader)}
	if len(meets.lines) == 0 { // a library reads for it
		met.fate += " of " + meets.Process
	}
	var next *step
	if problem := meets.failure; problem != "" {
		met.fate += ", fails: " + clip.To(timeline.Printable(problem), 64)
	} else {
		next = first(v.calls, func(s *step) bool {
			isOwn := s.Process == meets.Process && s.life == meets.life && (len(meets.lines) == 0 || s.goroutine == meets.goroutine)
			return isOwn && s.issued > meets.issued && (s.writesData() || s.IsToHost()) && len(s.lines) > 0
		})
	}
	title := fmt.Sprintf("if the %s version meets what the %s one has written", reader, writer)
	w := v.window(title, write, nil, entry{write, fmt.Sprintf("by the %s version", writer)}, met, entry{next, "comes next"})
	w.Key += "\n" + meets.site()
	return w.decidedBy(1)
}
