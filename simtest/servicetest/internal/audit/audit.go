// Package audit compares what a finding says with the journal of its run, before anyone reads it.
// Names and classes are derived from final states, so a rule can claim what has never happened.
// Such a claim gives way to the plain facts: the step, what its client got, and what differs.
//
// Each check is a condition that the journal must meet if the claim is true. A call does not show
// which request it serves, so a check can miss a false claim, but it rejects no true one.
package audit

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// Run is a run that has a verdict.
type Run struct {
	Journal
	// Usual is a run of the same flow without faults.
	Usual Journal
}

// harm is the symptoms of one run that have the same origin, and so make the same claims.
type harm struct {
	Run
	outcome.Origin
	symptoms []*outcome.Symptom
	// records has those of its effect that differ.
	records []outcome.Record
	// own has the requests that its name may stand for.
	own []observed.Step
}

// Correct returns the ending without the claims that the journal contradicts.
func (r Run) Correct(e outcome.Ending) outcome.Ending {
	e.Symptoms = slices.Clone(e.Symptoms)
	for _, h := range r.harmsOf(e) {
		if !h.showsName() {
			h.sayPlainly()
		}
		h.correctClass()
		h.correctRival()
	}
	e.Outcome = slices.Clone(e.Outcome)
	for i, d := range e.Outcome {
		e.Outcome[i].Diff = slices.DeleteFunc(slices.Clone(d.Diff), func(line string) bool {
			return strings.Contains(line, outcome.HasHadEffect) && !r.loserHasWritten()
		})
	}
	return e
}

func (r Run) harmsOf(e outcome.Ending) (all []*harm) {
	for i, s := range e.Symptoms {
		k := slices.IndexFunc(all, func(h *harm) bool { return h.Origin == s.Origin && h.symptoms[0].Request == s.Request })
		if k < 0 {
			own := slices.DeleteFunc(r.requestsOf(s.Origin.Step, s.Origin.Rival), func(sent observed.Step) bool {
				return s.Request != "" && s.Origin.Rival == "" && sent.Name != s.Request
			})
			k = len(all)
			all = append(all, &harm{Run: r, Origin: s.Origin, own: own})
		}
		all[k].symptoms = append(all[k].symptoms, &e.Symptoms[i])
		if d := e.Outcome[s.Of]; d.Source == s.Origin.Effect {
			all[k].records = append(all[k].records, d.Records...)
		}
	}
	return all
}

// showsName takes the name of a start or of a timed job on trust, since no request bounds its work.
func (h *harm) showsName() bool {
	if len(h.own) == 0 {
		return true
	}
	hasFailed := h.some(func(c observed.Copy) bool { return c.Tries > 1 || !c.IsAccepted })
	hasWritten := len(h.writesSince(h.own[0].Released())) > 0
	switch h.Shape {
	case outcome.Duplicates:
		return h.showsRepeat()
	case outcome.Stops, outcome.StopsWithExtra:
		return hasWritten && (hasFailed || h.Worker != "")
	case outcome.Loses, outcome.Alters:
		return h.culprit() == nil
	}
	isRetryRefused := h.some(func(c observed.Copy) bool { return c.Tries > 1 && !c.IsAccepted })
	if strings.HasPrefix(h.Effect, outcome.ARetryOfCompleted) {
		return isRetryRefused && hasWritten
	}
	return isRetryRefused || !strings.HasPrefix(h.Effect, outcome.ARetryOf)
}

func (h *harm) some(holds func(observed.Copy) bool) bool {
	return slices.ContainsFunc(h.own, func(s observed.Step) bool { return slices.ContainsFunc(s.Copies, holds) })
}

// showsRepeat needs more writes than usual, and something that a second write can leave. Another
// status is no such thing.
func (h *harm) showsRepeat() bool {
	if h.Effect == outcome.ASuccess {
		return slices.ContainsFunc(h.own, observed.Step.IsAcceptedTwice)
	}
	isDoubled := func(r outcome.Record) bool {
		return !slices.Contains(r.Changes, outcome.OtherWord) || slices.Contains(r.Changes, outcome.Higher) || slices.Contains(r.Changes, outcome.Lower)
	}
	if len(h.records) > 0 && !slices.ContainsFunc(h.records, isDoubled) {
		return false
	}
	// A repeat may come in the time of a later step, which may itself lose a write. The writes of a
	// script have no target, so they cannot be counted.
	return slices.ContainsFunc(h.own, func(s observed.Step) bool {
		usual := h.Usual.writesOf(s.Place, h.Effect)
		return usual == 0 || count(h.writesSince(s.Released()), h.Effect) > usual
	})
}

// culprit returns another request whose refusal explains the harm, or nil. That needs a step which
// has written the effect as usual, and a refused one which has not.
func (h *harm) culprit() *observed.Step {
	lacks := func(s observed.Step) int { return h.Usual.writesOf(s.Place, h.Effect) - h.writesOf(s.Place, h.Effect) }
	if slices.ContainsFunc(h.own, func(s observed.Step) bool { return lacks(s) != 0 || h.Usual.writesOf(s.Place, h.Effect) == 0 }) {
		return nil
	}
	return h.firstRefused(slices.DeleteFunc(h.requests(), func(s observed.Step) bool { return lacks(s) <= 0 }))
}

// firstRefused returns nil if each request is accepted, or gets a refusal that the flow expects.
func (r Run) firstRefused(requests []observed.Step) *observed.Step {
	for i, s := range requests {
		isUsual := slices.ContainsFunc(r.Usual.requestsOf(s.Route), func(usual observed.Step) bool { return usual.Answer == s.Answer })
		if !s.Answer.IsAccepted && !isUsual {
			return &requests[i]
		}
	}
	return nil
}

// sayPlainly names the harm after the request that was refused, or else after its accepted step.
func (h *harm) sayPlainly() {
	plain := outcome.Origin{Shape: outcome.Affects, Step: h.Step, Effect: h.Effect}
	refused := cmp.Or(h.firstRefused(h.own), h.culprit())
	if refused == nil && !h.own[0].Answer.IsAccepted {
		refused = &h.own[0]
	}
	if refused != nil {
		plain = outcome.Origin{Shape: outcome.Unrecorded, Step: refused.Route, Effect: outcome.OtherAnswer.Of(refused.Route, refused.Answer.String()).Line}
		h.own = []observed.Step{*refused}
	} else if h.Shape == outcome.Unrecorded || h.Effect == outcome.ASuccess {
		plain.Effect = outcome.TheAnswer
	}
	for _, s := range h.symptoms {
		s.Origin = plain
		s.Coarse = plain
		s.IsUpdate = false
		s.Fix = outcome.Fix{}
		if refused != nil {
			s.Sites = nil
		}
	}
}

// correctClass goes by what the client has got. The work of a start counts as that of every
// request, and a refusal may follow from the step before it.
func (h *harm) correctClass() {
	refused := h.firstRefused(h.own)
	if len(h.own) == 0 {
		refused = h.firstRefused(h.requests())
	} else if slices.ContainsFunc(h.own, func(s observed.Step) bool { return s.Answer.IsAccepted }) {
		refused = nil
	}
	if h.Shape == outcome.Unrecorded && refused == nil { // no record is wrong, unless a read misses it
		refused = h.firstRefused(slices.DeleteFunc(slices.Clone(h.Reads), func(s observed.Step) bool {
			return !s.IsSent() || s.Answer.Refusal == http.StatusNotFound || s.Answer.Refusal == http.StatusGone
		}))
	}
	hasGotError := slices.ContainsFunc(h.requests(), func(s observed.Step) bool {
		isRefused := func(c observed.Copy) bool { return !c.IsAccepted || c.RefusedWith != 0 }
		return slices.ContainsFunc(s.Copies, isRefused) || s.RedirectsToError()
	})
	isRejected := h.flowRejectsAnswer()
	for _, s := range h.symptoms {
		if s.Severity == outcome.ToldSuccess && (refused != nil || isRejected) {
			s.Severity = outcome.Refused
		} else if s.Severity == outcome.Refused && !hasGotError && !isRejected {
			s.Severity = outcome.ToldSuccess
		}
	}
}

// flowRejectsAnswer reports whether the flow has ended with an error at an unusual answer to the
// step. Whatever the status is, that client has not been told of a success.
func (h *harm) flowRejectsAnswer() bool {
	if h.Flow == nil || h.Flow.Kind != outcome.FlowFails || len(h.own) == 0 {
		return false
	}
	last := slices.MaxFunc(h.requests(), func(a, b observed.Step) int { return a.Place.Compare(b.Place) })
	isLast := func(s observed.Step) bool { return s.Place == last.Place }
	isUsual := func(s observed.Step) bool { return isLast(s) && s.Reply.Body == last.Reply.Body }
	return !last.Place.IsRead() && slices.ContainsFunc(h.own, isLast) && !slices.ContainsFunc(h.Usual.requests(), isUsual)
}

// correctRival calls a derived rival another user only if it has no login of the step. The user's
// function for a given one edits the request after it has been recorded.
func (h *harm) correctRival() {
	if h.Rival != scene.AnotherUser || h.Race == nil || h.HasGivenRival {
		return
	}
	held, rival := h.Race.Held.Request.Header, h.Race.Rival.Request.Header
	isShared := func(name string) bool { return len(held[name]) > 0 && slices.Equal(held[name], rival[name]) }
	if isShared("Authorization") || isShared("Cookie") {
		for _, s := range h.symptoms {
			s.Origin.Rival = outcome.AVariant
		}
	}
}

// loserHasWritten does not count what is written while the winner is the only one that can run.
func (r Run) loserHasWritten() bool {
	if r.Race == nil {
		return false
	}
	held, rival := r.Race.Held, r.Race.Rival
	return slices.ContainsFunc(r.writesSince(held.Released()), func(c observed.Call) bool {
		isHeld := slices.ContainsFunc(r.Disturbance.Periods, func(p observed.Period) bool { return p.From < c.Time && c.Time < p.To })
		isOfRival := isHeld && rival.IsDuring(c)
		mayBeOfHeld := !isOfRival && (!held.Answer.IsAccepted || rival.Answer.IsAccepted)
		mayBeOfRival := c.Event >= rival.Released().Event && (!rival.Answer.IsAccepted || held.Answer.IsAccepted)
		return mayBeOfHeld || mayBeOfRival
	})
}
