package check

// A queue keeps a record of its attempts, so a run with a fault rightly differs in some fields. A
// control shows which: a run whose fault has come before the handler's first effect, and whose
// handler has then worked once. The other control, workers without a job, is queue.Idle.

import (
	"cmp"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
)

// excuses reports whether a harm is only the queue's record of a further attempt.
type excuses func(want *Reference, h harm) bool

// orPossible also excuses what a further control could. The two differ in both directions: a count
// that rises by six is no possible control's, but one that has risen by one excuses it.
func (shown excuses) orPossible() excuses {
	return func(want *Reference, h harm) bool { return want.mayExcuse(h) || shown(want, h) }
}

// entryOf names a harm as the bookkeeping of a queue's description does.
func (r *Reference) entryOf(h harm) string {
	switch {
	case r.isOfLock(h):
		return h.source
	case h.subject == h.source:
		return "further documents in " + h.source
	}
	return topField(h.source, h.subject)
}

// isOfLock holds for the lock that a dead worker has left.
func (r *Reference) isOfLock(h harm) bool {
	return h.kind != Doubled && slices.Contains(r.q.Locks, h.source)
}

// isBookkeeping returns the user's word on an entry, or else a proposal.
func (r *Reference) isBookkeeping(entry string, proposal bool) bool {
	if given, ok := r.q.Given.Bookkeeping(); ok {
		return slices.Contains(given, entry)
	}
	return proposal
}

// mayExcuse reports whether a harm is of a kind that a control can excuse. A handler may write to
// the queue's documents before its first effect, and the control would then repeat that write. So a
// field that a job writes after its claim may only count or list attempts.
func (r *Reference) mayExcuse(h harm) bool {
	q, entry := r.q, r.entryOf(h)
	counts := h.risesByOne || h.how == outcome.HasAnother || (h.how == outcome.IsSet && !q.Results[entry])
	var proposal bool
	switch {
	case r.isOfLock(h):
		proposal = true
	case h.subject != h.source && slices.Contains(q.Tallies, h.source):
		proposal = h.risesByOne
	case h.subject == h.source && q.MayVary(h.source): // a log that the queue writes at each end
		proposal = !h.isMissing()
	case h.subject == h.source: // a log of attempts, or a retry that is a new job
		proposal = h.kind == Undone && slices.ContainsFunc(r.runs[0].Data.Records, func(record history.Record) bool { return record.Source == h.source })
	default:
		proposal = counts || (q.Has(h.source) && !q.Results[entry])
	}
	return r.isBookkeeping(entry, proposal)
}

// excuses returns what the controls among the results show.
func (e *Evidence) excuses() excuses {
	shown := map[string]bool{}
	if want := e.References[1]; want != nil {
		for _, result := range e.Results {
			if result.Trial.Jobs() == 1 && want.isControl(result.Run) {
				want.addShown(result.Run, shown)
			}
		}
	}
	return func(want *Reference, h harm) bool {
		entry := want.entryOf(h)
		return want.isBookkeeping(entry, shown[entry] && (h.subject != h.source || want.mayExcuse(h)))
	}
}

func (r *Reference) isControl(run *history.Run) bool {
	q, fault := r.q, run.Trace.FirstFault()
	if fault < 0 || !run.Settled || q.IsProtocol() {
		return false
	}
	for _, step := range run.Trace[:fault].Work() {
		if q.IsEffect(&step) || (len(q.Starts) == 0 && !q.IsClaim(step.Name)) {
			return false
		}
	}
	work := run.Trace.Work()
	isRepeated := func(step history.Step) bool {
		mayBeOfHandler := !q.IsClaim(step.Name) && slices.ContainsFunc(step.Sources(), q.IsLinked)
		return (q.IsEffect(&step) || mayBeOfHandler) && work.CountOf(step.Name) > q.Life.CountOf(step.Name)
	}
	isStuck := func(h harm) bool { return r.isStuck(h, run.Trace) && !r.mayExcuse(h) }
	return !slices.ContainsFunc(q.Life, isRepeated) && !slices.ContainsFunc(r.compare(run.Data), isStuck)
}

// addShown adds the entries in which a control differs. Outside the queue, as in an archive, that
// must be a copy: a further write there may be a compensation.
func (r *Reference) addShown(control *history.Run, shown map[string]bool) {
	q, work := r.q, control.Trace.Work()
	for _, h := range r.compare(control.Data) {
		if r.mayExcuse(h) && (q.Has(h.source) || q.MayVary(h.source) || writesTo(work, h.source) <= writesTo(q.Life, h.source)) {
			shown[r.entryOf(h)] = true
		}
	}
	fault := control.Trace.FirstFault()
	if slices.ContainsFunc(work, func(s history.Step) bool { return !s.IsBy(&control.Trace[fault]) }) {
		for _, held := range control.Trace[:fault].Work() { // another worker has got past these locks
			shown[held.Collection] = shown[held.Collection] || slices.Contains(q.Locks, held.Collection)
		}
	}
}

func writesTo(work history.Trace, source string) (count int) {
	for _, step := range work {
		if slices.Contains(step.Sources(), source) {
			count++
		}
	}
	return count
}

// harmsOf returns the differences that count, and the entries that excuse the others.
func (r *Reference) harmsOf(data history.Data, isExcused excuses) (harms []harm, excused []string) {
	for _, h := range r.compare(data) {
		if isExcused(r, h) {
			excused = append(excused, r.entryOf(h))
		} else {
			harms = append(harms, h)
		}
	}
	return harms, append(excused, r.ofRecovery(data)...)
}

// isStuck reports whether a harm shows a job that has not had its last write. If the queue keeps no
// record of a job that is compared, the trace must show that write.
func (r *Reference) isStuck(h harm, trace history.Trace) bool {
	if r.q.IsRelayed && h.isMissing() && trace.Work().CountOf(cmp.Or(r.q.Finish, r.q.LastEffect)) == 0 {
		return true
	}
	return h.source == r.q.Jobs && h.isMissing() && (h.subject == h.source || r.q.Final[topField(h.source, h.subject)])
}

// NeedsControls reports whether a run differs in a way that a control may excuse.
func NeedsControls(e *Evidence, result Result) bool {
	return len(e.judge(result, e.excuses()).Findings) > len(Preview(e, result).Findings)
}
