package origin

// What each step does without faults.

import (
	"cmp"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
)

// Work is plain data. The zero value knows of no step.
type Work struct {
	// Start is all that comes before the first step.
	Start Task
	Steps []Task
	// Sleeps counts the long ones of the flow.
	Sleeps int `json:",omitempty"`
	// OfSetup has the targets of the writes between the start-up and the flow.
	OfSetup []string `json:",omitempty"`
	// Expiring has the sources of the keys that have an expiry.
	Expiring []string `json:",omitempty"`
}

// Task is the work of one step.
type Task struct {
	// Writes has those that the answer waits for, and then the others.
	Writes []Write
	// Undone is how the state would differ without the step. So a record that the step makes is
	// missing in it.
	Undone outcome.Outcome
	// Twice is the outcome of sending the step twice in a row, and TwiceEffects has the writes of
	// both copies.
	Twice        outcome.Outcome
	TwiceEffects []Effect
	// IgnoredCounts has the sources in which the second copy raises a count that the user ignores.
	// Twice lacks them, although that copy has not skipped their write.
	IgnoredCounts []string `json:",omitempty"`

	// defiesTransaction says that its handler sends a statement which none can contain.
	defiesTransaction bool
}

// Effect is what the writes that do the same thing have in common.
type Effect struct{ Role, Point, Target string }

// Write is a durable call of a step.
type Write struct {
	Effect
	// Store is "" for a call to an outside host.
	Store string
	// InBackground says that the answer does not wait for it. IsTimed says that it comes in a long
	// sleep of the flow.
	InBackground, IsTimed bool
	// Sleep counts the long sleeps that have begun before it.
	Sleep int `json:",omitempty"`
	// Read is the route of the read after the step that makes the write, or "".
	Read string `json:",omitempty"`
	// IsIgnored says that the user does not compare its target.
	IsIgnored bool
	// IsInferred says that only the state shows its target, as with a script or a trigger.
	IsInferred bool
	Code       []outcome.Line
	// Check is the Code of the step's first read of the target, or nil.
	Check []outcome.Line `json:",omitempty"`
	// written has all that the store says the call has written.
	written []string
	// onFile is observed.Call.OnFile.
	onFile string
}

// WorkOf reads the survey, which has the state between its steps, and its calls with their lines.
// renewals has those of each step, which no comparison of two states shows.
func WorkOf(survey *observed.Observation, o outline.Outline, form *outcome.Form, renewals map[int][]outcome.Renewal, ignored *outcome.Ignored) (w Work) {
	writesIn := func(from, to int, describe func(observed.Call, *Write)) (all []Write) {
		for _, c := range survey.Calls {
			if (c.IsDurable || c.OnFile != "") && from <= c.Event && c.Event < to {
				write := writeOf(c, ignored)
				write.Read = readOf(c, o)
				write.Sleep = sleepsBefore(c, o)
				describe(c, &write)
				all = append(all, write)
			}
		}
		return all
	}
	w.Expiring = survey.Expiring
	w.Sleeps = len(o.Pauses)
	end := math.MaxInt
	after := form.Apply(survey.State)
	w.Steps = make([]Task, len(o.Steps))
	for i, step := range slices.Backward(o.Steps) {
		before := form.Apply(survey.Between[i])
		task := &w.Steps[i]
		task.Undone = slices.DeleteFunc(form.Compare(before, after, before), func(d outcome.Difference) bool { return len(d.Records) == 0 })
		if len(renewals[i]) > 0 {
			task.Undone = append(task.Undone, outcome.Of(form.NotRenewed(renewals[i], survey.Between[i], survey.Between[i])...)...)
		}
		task.Writes = writesIn(step.Released().Event, end, func(c observed.Call, write *Write) {
			isThis := func(other observed.Call) bool { return other.Event == c.Event }
			write.InBackground = !slices.ContainsFunc(step.Handling, isThis)
			write.Check = checkOf(c, step.Handling)
			write.IsTimed = write.InBackground && o.SleepsAfter(i+1) && !slices.ContainsFunc(step.Background, isThis)
		})
		task.defiesTransaction = slices.ContainsFunc(step.Handling, func(c observed.Call) bool { return c.Has(operation.StandsAlone) })
		task.refine()
		after = before
		end = step.Released().Event
	}
	w.Start.Writes = writesIn(0, end, func(c observed.Call, write *Write) {
		write.InBackground = true
		write.IsTimed = c.Event > survey.Begun.Event
	})
	w.Start.Writes = slices.DeleteFunc(w.Start.Writes, Write.isOfFile)
	for _, write := range writesIn(survey.Started.Event, survey.Begun.Event, func(observed.Call, *Write) {}) {
		w.OfSetup = append(w.OfSetup, write.Target)
	}
	return w
}

func (w Write) isOfFile() bool { return w.onFile != "" }

func checkOf(write observed.Call, handling []observed.Call) []outcome.Line {
	for _, c := range handling {
		if c.Event < write.Event && c.IsRead() && c.Target == write.Target {
			return c.Lines
		}
	}
	return nil
}

func sleepsBefore(c observed.Call, o outline.Outline) (count int) {
	for _, sleep := range o.Pauses {
		if sleep.RunBegins.Add(c.Time).After(sleep.Begins) {
			count++
		}
	}
	return count
}

func readOf(c observed.Call, o outline.Outline) (route string) {
	for _, read := range o.Reads {
		if slices.ContainsFunc(read.Handling, func(own observed.Call) bool { return own.Event == c.Event }) {
			return read.Route
		}
	}
	return ""
}

func writeOf(c observed.Call, ignored *outcome.Ignored) Write {
	write := Write{Effect: Effect{c.Process, c.Point, c.Target}, IsIgnored: c.Target != "" && ignored.Has(c.Target), Code: c.Lines}
	write.onFile = c.OnFile
	for _, use := range c.Uses {
		if use.Writes {
			write.written = append(write.written, use.Object)
		}
	}
	if !c.IsToHost() {
		write.Store = cmp.Or(c.Peer, "disk")
	}
	return write
}

// refine adds the writes that only the state shows, and drops those that lead nowhere: the pages of
// a file, and a key of Redis that is neither compared nor handed on, such as that of a cache.
func (t *Task) refine() {
	calls := t.Writes
	t.Writes = nil
	var unexplained []string
	for _, d := range t.Undone {
		isWritten := slices.ContainsFunc(calls, func(w Write) bool { return state.IsTarget(d.Source, w.Target) })
		if !isWritten && d.Kind != outcome.NotCalled && !slices.Contains(unexplained, d.Source) {
			unexplained = append(unexplained, d.Source)
		}
	}
	slices.Sort(unexplained)
	opaque := slices.IndexFunc(calls, func(w Write) bool { return w.Target == "" && !w.isOfFile() })
	for i, w := range slices.Backward(calls) {
		// Any statement may have a trigger. As the last write, its table gives no other loss its
		// name.
		if opaque < 0 && w.Store != "" && !w.isOfFile() {
			opaque = i
		}
	}
	writers := map[string]int{}
	for _, source := range unexplained {
		writers[source] = writerOf(source, calls, opaque)
	}
	for i, w := range calls {
		if t.leadsSomewhere(w, calls) {
			t.Writes = append(t.Writes, w)
		}
		for _, source := range unexplained {
			if i == writers[source] {
				inferred := w
				inferred.Target = source
				inferred.IsInferred = true
				inferred.Code = codeOf(source, w, calls)
				t.Writes = append(t.Writes, inferred)
			}
		}
	}
	handling := slices.DeleteFunc(slices.Clone(t.Writes), func(w Write) bool { return w.InBackground })
	background := slices.DeleteFunc(t.Writes, func(w Write) bool { return !w.InBackground })
	t.Writes = append(handling, background...)
}

// writerOf returns the index of the last operation on the file that a source is, or else a guess.
func writerOf(source string, calls []Write, guess int) int {
	whole, isFile := strings.CutPrefix(source, state.FilePrefix)
	for _, name := range []string{whole, path.Base(whole)} { // a call of a function has only the base name
		for i, w := range slices.Backward(calls) {
			if isFile && strings.HasSuffix(state.General(w.onFile), name) {
				return i
			}
		}
	}
	return guess
}

// codeOf returns the lines of the call that has written a source, or else those of a guess.
func codeOf(source string, guess Write, calls []Write) []outcome.Line {
	if state.HostOf(source) != "" { // no statement has made an outside call
		return nil
	}
	for _, w := range calls {
		if slices.ContainsFunc(w.written, func(object string) bool { return state.MayBeObject(source, object) }) {
			return w.Code
		}
	}
	return guess.Code
}

func (t *Task) leadsSomewhere(w Write, all []Write) bool {
	switch backend := faultspec.BackendOf(w.Point); {
	case backend == faultspec.Files:
		return false
	case backend.Is(faultspec.Keys):
		isTaken := slices.ContainsFunc(all, func(other Write) bool { return other.Target == w.Target && other.Effect != w.Effect })
		return w.Target == "" || t.shows(w) || isTaken
	}
	return true
}

// shows reports whether the step makes a difference to the target of a write.
func (t Task) shows(w Write) bool {
	return slices.ContainsFunc(t.Undone, func(d outcome.Difference) bool { return state.IsTarget(d.Source, w.Target) })
}

// movesOnlyTimes reports whether that difference is no more than a time which the step renews.
func (t Task) movesOnlyTimes(w Write) bool {
	return !slices.ContainsFunc(t.Undone, func(d outcome.Difference) bool {
		return state.IsTarget(d.Source, w.Target) && !d.KeepsOldTime()
	})
}

// isHandedOn reports whether work in the background goes on with the target of a write.
func (t Task) isHandedOn(w Write) bool {
	return slices.ContainsFunc(t.Writes, func(later Write) bool { return later.InBackground && later.Target == w.Target })
}

// worker is outcome.Origin.Worker.
func (w Write) worker() string {
	if w.InBackground {
		return w.Role
	}
	return ""
}

// made counts the records that the step adds to a source.
func (t Task) made(source string) int { return t.count(source, outcome.Record.IsMissing) }

// count counts some of the records that the step changes in a source.
func (t Task) count(source string, selects func(outcome.Record) bool) (count int) {
	for _, d := range t.Undone {
		for _, r := range d.Records {
			if d.Source == source && selects(r) {
				count++
			}
		}
	}
	return count
}

// writesTo returns the indexes of the writes to a source.
func (t Task) writesTo(source string) (indexes []int) {
	for i, w := range t.Writes {
		if state.IsTarget(source, w.Target) {
			indexes = append(indexes, i)
		}
	}
	return indexes
}
