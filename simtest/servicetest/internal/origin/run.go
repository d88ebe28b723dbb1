package origin

// What has happened to each step of one run.

import (
	"math"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// Run is plain data, like Work.
type Run struct {
	Start Step
	// Steps ends with the last one that was sent.
	Steps []Step
	// Race has the routes of two requests to which any harm without a fault is due. It is nil
	// if Step.Rivals tells that.
	Race []string `json:",omitempty"`
	// IsOfUnlikeSteps says that those are two steps of the flow with different content.
	IsOfUnlikeSteps bool `json:",omitempty"`
	// Contest is set if the run is judged as one.
	Contest *Contest `json:",omitempty"`
	// Shape, if set, is that of each origin, since the scene allows no other.
	Shape outcome.Shape `json:",omitempty"`
	// IsStaged says that a call was held for a rival, and does not do the harm alone.
	IsStaged bool `json:",omitempty"`
	// IsPaced says that each step's work was over before the next step began.
	IsPaced bool
	// Replicated lists the programs that have several replicas.
	Replicated []string
	// Point is the injection point of the last fault, or "".
	Point string `json:",omitempty"`
	// FailedRead is the route of a read that a fault has hit, and that was never accepted, or "".
	FailedRead string `json:",omitempty"`
	// HasRestarted says that a fault has ended a program, which has started again.
	HasRestarted bool `json:",omitempty"`
	// CannotStart says that a program does not get through its start any more.
	CannotStart bool `json:",omitempty"`
	// Program names that one.
	Program string `json:",omitempty"`
	// FailsBeforeSleep is 0 unless the flow has failed. It then has the number of its next long
	// sleep, counted from 1.
	FailsBeforeSleep int `json:",omitempty"`
	Controls
	// TellsReads says that the steps have their OfReads.
	TellsReads bool `json:",omitempty"`
	// Doubts is that of judge.Control.
	Doubts map[string]string `json:",omitempty"`
}

// Controls has what the control runs of a run have shown.
type Controls struct {
	// OfRestart has the differences of a run in which the same programs only restart.
	OfRestart outcome.Outcome `json:",omitempty"`
	// OfDelay has the clauses that a run without faults has too, if its requests are as late.
	OfDelay []string `json:",omitempty"`
	// IsAheadOfDelay says that the run has made a call or changed an amount which that run has not.
	IsAheadOfDelay bool `json:",omitempty"`
}

// Step is one of a run.
type Step struct {
	Name, Route string
	// IsHit says that a fault was active in its time, or that a host has declined a call.
	IsHit bool
	// Tries counts those of all its copies. IsResent says that a copy has followed a final answer.
	Copies, Tries int
	IsResent      bool
	// Follows has the indexes of the accepted steps that have come between two of its copies. It is
	// empty if HTTP lets such a copy undo them.
	Follows []int `json:",omitempty"`
	// IsBroken says that some try has not been accepted.
	IsBroken, IsAccepted bool
	// IsRefused says that its last answer has a status below 500.
	IsRefused bool `json:",omitempty"`
	// IsRefusedInFault says that this answer has followed a call to a store that was still failing.
	IsRefusedInFault bool `json:",omitempty"`
	// IsRetryRefused says that this answer is that of a later try, which no fault has hit.
	// IsRefusedByRemains says that only what an earlier try has left can explain that.
	IsRetryRefused, IsRefusedByRemains bool `json:",omitempty"`
	// RedirectsToError says that its answer sends the client on with the parameter "error".
	RedirectsToError bool `json:",omitempty"`
	// HasKey says that it sends an idempotency key.
	HasKey bool `json:",omitempty"`
	// Rivals has the indexes of the other steps that have overlapped it.
	Rivals []int
	// Overtakes says that it was sent while a call of another step was held.
	Overtakes bool `json:",omitempty"`
	// Effects has the durable writes in its time.
	Effects []Effect
	// OfReads has those among them that the reads after it have made.
	OfReads []Effect `json:",omitempty"`
	// during is that of outcome.Symptom.
	during []outcome.Period
}

// start is the index that stands for Run.Start and Work.Start.
const start = -1

// RunOf sums up an observation. workers has the replicas of each program.
func RunOf(got *observed.Observation, calls []observed.Call, s scene.Scene, workers [][]string) Run {
	r := Run{Start: Step{Route: outcome.TheStart}, TellsReads: true, IsPaced: s.Client.AwaitsRecovery, Point: got.Disturbance.Point}
	roles := map[string]string{}
	for _, replicas := range workers {
		for _, process := range replicas {
			roles[process] = replicas[0]
		}
		if len(replicas) > 1 {
			r.Replicated = append(r.Replicated, replicas[0])
		}
	}
	sent := got.Steps
	for len(sent) > 0 && !sent[len(sent)-1].IsSent() {
		sent = sent[:len(sent)-1]
	}
	for i := range sent {
		step := stepOf(sent, i)
		step.IsRefusedInFault = step.IsRefused && sent[i].IsSent() && isInFault(sent[i].Copies[0].RefusedAt, got.Disturbance, calls)
		if step.IsRefused {
			step.noteRetry(sent[i].Copies[0], calls)
		}
		r.Steps = append(r.Steps, step)
	}
	if got.Race != nil {
		r.noteRace(got.Race, s)
		r.IsStaged = got.Disturbance.HasFault
		r.IsOfUnlikeSteps = areUnlikeSteps(got.Race.Held, got.Race.Rival)
		r.Contest = contestOf(got.Race, s, r.Race)
	}
	switch {
	case s.References.IsCut:
		r.Shape = outcome.Truncates
	case s.References.Before != "":
		r.Shape = outcome.Stops
	case s.References.LosesPower:
		r.Shape = outcome.Unsynced
	case s.References.IsReordered:
		r.Shape = outcome.Reorders
	}
	r.FailedRead = failedRead(got)
	if got.Flow != nil {
		r.FailsBeforeSleep = len(got.Pauses) + 1
	}
	if got.Restarts != nil {
		r.CannotStart = true
		r.Program = got.Restarts.Subject
	}
	turns := turnsOf(sent)
	for _, t := range turns {
		overlaps := func(p observed.Period) bool { return p.From < t.to && t.from <= p.To }
		r.step(t.step).IsHit = r.step(t.step).IsHit || slices.ContainsFunc(got.Disturbance.Periods, overlaps)
		if r.IsPaced {
			r.step(t.step).during = append(r.step(t.step).during, outcome.Period{From: t.from, To: t.to})
		}
	}
	for _, c := range calls {
		if c.IsDurable {
			during := turns[slices.IndexFunc(turns, func(t turn) bool { return t.from <= c.Time && c.Time < t.to })]
			step := r.step(during.step)
			effect := Effect{roles[c.Process], c.Point, c.Target}
			step.Effects = append(step.Effects, effect)
			if slices.ContainsFunc(got.Reads, func(read observed.Step) bool { return read.Role == effect.Role && read.IsDuring(c) }) {
				step.OfReads = append(step.OfReads, effect)
			}
		}
	}
	return r
}

func (r *Run) noteRace(race *observed.Race, s scene.Scene) {
	held, rival := race.Held.Place, race.Rival.Place
	if !held.IsRead() && !rival.IsRead() {
		r.Steps[held.Step].Rivals = []int{rival.Step}
		r.Steps[rival.Step].Rivals = []int{held.Step}
		r.Steps[rival.Step].Overtakes = slices.ContainsFunc(s.Actions, func(a scene.Action) bool { return a.When == scene.AtFault })
	}
	if race.HasGoneOn || s.References.NeedsRace {
		r.Race = []string{race.Held.Route, race.Rival.Route}
	}
	isRivalFirst := rival.Before(held)
	if held.IsRead() != rival.IsRead() { // a flow often has the same read on both sides of a step
		isRivalFirst = held.IsRead()
	}
	if isRivalFirst {
		slices.Reverse(r.Race)
	}
}

// ForgetRivals is for a race whose control run has the same harm.
func (r *Run) ForgetRivals() {
	r.Race = nil
	r.IsStaged = false
	for i := range r.Steps {
		s := &r.Steps[i]
		s.IsHit = s.IsHit && !s.Overtakes
		s.Rivals = nil
	}
}

func (r *Run) step(index int) *Step {
	if index == start {
		return &r.Start
	}
	return &r.Steps[index]
}

func stepOf(all []observed.Step, index int) Step {
	own := all[index]
	s := Step{Name: own.Name, Route: own.Route, IsAccepted: own.Answer.IsAccepted, IsRefused: own.Answer.Refusal != 0, Copies: len(own.Copies)}
	s.RedirectsToError = own.RedirectsToError()
	s.HasKey = own.Request.HasKey()
	for _, c := range own.Copies {
		s.Tries += c.Tries
		s.IsHit = s.IsHit || c.GivesUp
		s.IsBroken = s.IsBroken || c.Tries > 1 || !c.IsAccepted
		s.IsResent = s.IsResent || c.Submitted.Event > own.Answered().Event
		for i, other := range all {
			if i != index && slices.ContainsFunc(other.Copies, c.Overlaps) {
				s.Rivals = append(s.Rivals, i)
			}
			isBetween := other.Answer.IsAccepted && own.Answered().Event < other.Released().Event && other.Answered().Event < c.Submitted.Event
			if isBetween && !own.Request.LastWriteWins() {
				s.Follows = append(s.Follows, i)
			}
		}
	}
	return s
}

// promptRetry is too short for a login or an offer to expire. The control run of a delay can miss
// such an expiry by a tick.
const promptRetry = 5 * time.Second

func (s *Step) noteRetry(refused observed.Copy, calls []observed.Call) {
	hasFailedCall := slices.ContainsFunc(calls, func(c observed.Call) bool {
		return c.HasFailed && refused.Tried <= c.Time && c.Event <= refused.Answered.Event
	})
	isPrompt := refused.Answered.Time-refused.Submitted.Time < promptRetry
	s.IsRetryRefused = refused.Tries > 1 && !(s.IsRefusedInFault && hasFailedCall)
	s.IsRefusedByRemains = s.IsRetryRefused && !hasFailedCall && isPrompt
}

func failedRead(got *observed.Observation) (route string) {
	for _, read := range got.Reads {
		beginsInIt := func(p observed.Period) bool { return read.Released().Time <= p.From && p.From <= read.Answered().Time }
		if read.IsSent() && !read.Answer.IsAccepted && slices.ContainsFunc(got.Disturbance.Periods, beginsInIt) {
			return read.Route
		}
	}
	return ""
}

// isInFault reports whether the last call to a store before a time has met an active fault.
func isInFault(at time.Duration, d observed.Disturbance, calls []observed.Call) bool {
	for _, c := range slices.Backward(calls) {
		if c.Time <= at && c.Backend != faultspec.Network {
			isActive := func(p observed.Period) bool { return p.From <= at && c.Time <= p.To }
			return !d.HitsProcess && c.Backend == faultspec.BackendOf(d.Point) && slices.ContainsFunc(d.Periods, isActive)
		}
	}
	return false
}

// isRefusedOutright reports whether a fault itself has led to a refusal, and not what an earlier
// try has stored.
func (s Step) isRefusedOutright() bool {
	return s.IsRefusedInFault || (s.Tries == 1 && (s.IsRefused || s.RedirectsToError))
}

// turn is the time from the release of a step's copy to the next release.
type turn struct {
	step     int
	from, to time.Duration
}

func turnsOf(steps []observed.Step) []turn {
	turns := []turn{{step: start}}
	for i, s := range steps {
		for _, c := range s.Copies {
			turns = append(turns, turn{step: i, from: c.Released.Time})
		}
	}
	for i := range turns {
		t := &turns[i]
		t.to = math.MaxInt64
		for _, later := range turns {
			if later.from > t.from {
				t.to = min(t.to, later.from)
			}
		}
	}
	return turns
}

// trouble ranks the steps by how likely they are to have gone wrong. It is 0 for a step that has
// been left alone.
func (s Step) trouble() int {
	switch {
	case s.IsHit && s.IsBroken:
		return 3
	case s.IsHit:
		return 2
	case s.Copies > 1, len(s.Rivals) > 0:
		return 1
	}
	return 0
}
