package window

// A failure without a fault has no other run to be compared with. Its workload takes the place of
// the fault: two requests overlap, one comes again, or an outside host declines a call.

import (
	"cmp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
)

// checkThenAct finds two goroutines that both read something before one of them writes it, and that
// both act on what they have read.
func (t *Trace) checkThenAct(racers [2]string) Window {
	type reader struct {
		goroutine uint64
		object    string
	}
	reads := map[reader]*step{} // those that no write has followed yet
	for i, s := range t.steps {
		by := reader{s.goroutine, s.object}
		read := reads[by]
		switch {
		case s.object == "" || s.applied == 0:
		case s.isRead():
			reads[by] = s
		case read != nil && s.changes:
			delete(reads, by)
			stale := last(t.steps[:i], func(other *step) bool {
				return reads[reader{other.goroutine, s.object}] == other && other.text == read.text && other.result == read.result
			})
			if acts := t.actsAlike(stale, read, s); acts != nil {
				return t.interleaving(stale, s, acts, racers)
			}
		}
	}
	return Window{}
}

// actsAlike returns the call by which the goroutine of a stale read follows the one that has gone
// from its own read to a write, or nil. A violation may have ended the run before its own write.
func (t *Trace) actsAlike(stale, read, write *step) *step {
	if stale == nil {
		return nil
	}
	var acts *step
	for _, s := range t.steps {
		if s.goroutine != stale.goroutine || s.issued <= stale.issued {
			continue
		}
		if s.object == stale.object && s.isRead() { // it has looked again
			return nil
		}
		if s.object == write.object && s.changes {
			return s
		}
		acts = s
	}
	isModel := func(s *step) bool {
		return s.goroutine == read.goroutine && s.issued > read.issued && s.issued < write.issued && s.changes && s.text == acts.text
	}
	if acts == nil || first(t.steps, isModel) == nil {
		return nil
	}
	return acts
}

// Declined returns what a service does after the first call that an outside host has declined. If
// the harm's peer is such a host, that one's call counts.
func (t *Trace) Declined(harm Harm) Window {
	calls := filter(t.steps, func(s *step) bool { return s.isDeclined })
	named := first(calls, func(s *step) bool { return s.Peer == harm.Peer })
	declined := cmp.Or(first(calls, harm.beginsAt), named, first(calls, func(*step) bool { return true }))
	if declined == nil {
		return Window{}
	}
	f := &fork{Trace: t, pivot: declined}
	f.before, f.after = t.around(declined)
	f.done = last(f.before, changes)
	w := f.afterError(declined)
	j := t.Outcome.Journal
	isLater := func(o journal.Output) bool { return o.Before > declined.issued }
	w.Logged = t.loggedAfter(declined.issued, slices.DeleteFunc(slices.Clone(j.Output), isLater))
	return w
}

// Repeated returns the effect that a service has had twice.
func (t *Trace) Repeated(harm Harm) Window {
	effects := filter(t.steps, func(s *step) bool {
		if !harm.mayBeAt(s.issuedAt) { // another step may make the same call
			return false
		}
		if s.isDelegated() {
			return s.changes
		}
		return len(s.lines) > 0 && (s.changes || (s.applied == 0 && s.failure == ""))
	})
	earlier := func(s *step, text func(string) string) *step {
		return first(effects, func(e *step) bool {
			return e.issued < s.issued && e.changes && e.site() == s.site() && text(e.text) == text(s.text)
		})
	}
	isNamed := func(s *step) bool {
		return harm.isAbout(s) && s.Backend != faultspec.Network
	}
	anyText := func(string) string { return "" }
	again := cmp.Or(
		first(effects, func(s *step) bool { return harm.beginsAt(s) && earlier(s, strings.TrimSpace) != nil }),
		first(effects, func(s *step) bool { return harm.beginsAt(s) && earlier(s, anyText) != nil }),
		first(effects, func(s *step) bool { return isNamed(s) && earlier(s, strings.TrimSpace) != nil }),
		first(effects, func(s *step) bool { return isNamed(s) && earlier(s, finding.Pattern) != nil }),
		first(effects, func(s *step) bool { return s.IsToHost() && earlier(s, strings.TrimSpace) != nil }),
	)
	if again == nil {
		return Window{}
	}
	once := cmp.Or(earlier(again, strings.TrimSpace), earlier(again, finding.Pattern), earlier(again, anyText))
	return t.window("without any fault, this call is made twice", once, again, done(once), entry{again, "sent again"})
}
