package player

// Two requests of one flow at once. A flow waits for each answer, so it is given the usual answers
// in advance, until it has come to both.

import (
	"errors"
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

type race struct {
	player *Player
	// rival is the request of the Send that overtakes, and held that of the Send before it. Each is
	// nil until it is sent.
	held, rival *step
	// copies has the reads and the requests of other users that the scene has sent. Their answers
	// count until the flow goes on.
	copies    []*step
	hasGoneOn bool
	// start and alone are those of observed.Race. A recipe may need start too.
	start, alone outcome.Listing
}

// take returns the request that an action is about to send.
func (r *race) take(send scene.Action) *step {
	p := r.player
	s := p.requestAt(send.Place())
	if s.place.IsRead() {
		s = p.newStep(s.asked, fmt.Sprintf("%s(copy %d)", s.asked.route(), len(r.copies)+1), s.place)
		r.copies = append(r.copies, s)
	}
	actions := p.workload.scene.Actions
	needsState := func(a scene.Action) bool { return a.Step == send.Step && a.As != nil && a.As.Sibling != nil }
	rival := slices.IndexFunc(actions, scene.Action.IsRival)
	isHeld := !send.IsRival() && rival > 0 && actions[rival-1].Place() == s.place
	if isHeld && (p.options.Records.RaceStates || slices.ContainsFunc(actions, needsState)) {
		r.start, _ = p.read() // the reading at the end reports an error
	}
	if send.When == scene.AtFault && len(p.Run.Faults) == 0 {
		r.readAlone()
	}
	if send.As != nil {
		s = p.newStep(p.app.rivalOf(s.asked, *send.As, r.start.Records), s.asked.route()+"(rival)", s.place)
		r.copies = append(r.copies, s)
	}
	switch {
	case send.IsRival():
		r.rival = s
	case isHeld:
		r.held = s
	}
	return s
}

func (r *race) readAlone() {
	if r.player.options.Records.RaceStates && r.alone.Records == nil {
		r.alone, _ = r.player.read() // the reading at the end reports an error
	}
}

// watchHold is called at each tick. If a request is held before its first call, the state at the
// end of that hold is what its rival leaves alone.
func (r *race) watchHold() {
	run := r.player.Run
	if !r.player.options.Records.RaceStates || r.rival == nil || len(run.Faults) == 0 {
		return
	}
	isLastTick := run.Now < run.Faults[0].To && run.Faults[0].To <= run.Now+run.Tick()
	if isLastTick && run.IsPending(r.held.Key) && !run.IsPending(r.rival.Key) {
		r.readAlone()
	}
}

// overtaking returns the next action if it is due before the work of the last one is done, or nil.
func (r *race) overtaking() *scene.Action {
	p := r.player
	if r.held == nil || !p.workload.isNext(scene.Send) || !p.workload.actions[0].IsRival() {
		return nil
	}
	next := &p.workload.actions[0]
	isDue := next.When == scene.AtFault && len(p.Run.Faults) > 0
	if isDue && next.Lead > 0 {
		isDue = p.Run.Now >= p.Run.Faults[0].To-next.Lead
	}
	if next.When == scene.AtAnswer {
		isDue = !p.Run.IsPending(r.held.Key)
	}
	isReading := slices.ContainsFunc(p.flow.waiting, func(s *step) bool { return s != r.held && s.isSent() })
	if !isDue || isReading {
		return nil
	}
	return next
}

func (r *race) runsAheadOf(s *step) bool {
	return slices.ContainsFunc(r.player.workload.scene.Client.RunsAhead, func(ahead scene.Stretch) bool { return ahead.Has(s.place) })
}

var errNoUsualAnswer = errors.New("the request has no answer in a run without faults")

func (r *race) answerAsUsual(s *step) error {
	usual := r.player.options.UsualReplies[s.place]
	if usual.Status == 0 {
		return errNoUsualAnswer
	}
	s.early = &usual
	return nil
}

// answerEarly lets the flow go on to a later request that is to overtake the held one.
func (r *race) answerEarly() {
	next := r.overtaking()
	if next == nil || next.NeedsAnswer || next.As != nil || next.Place().Before(r.held.place) {
		return
	}
	f := &r.player.flow
	if i := slices.Index(f.waiting, r.held); i >= 0 && r.answerAsUsual(r.held) == nil {
		f.waiting = slices.Delete(f.waiting, i, i+1)
	}
}

// goOn takes the action of that name, and reports whether the run continues.
func (r *race) goOn(settled *observed.Observation) bool {
	p := r.player
	isPossible := p.workload.actions.Has(scene.GoOn) && settled.Race != nil && !p.flow.isOver
	if !isPossible || p.options.GoOn == nil {
		return false
	}
	until := p.options.GoOn(settled)
	if until == nil {
		return false
	}
	p.options.Until = until
	p.workload.actions = nil
	for step := range p.steps {
		p.workload.add(step)
	}
	r.copies = nil
	r.hasGoneOn = true
	return true
}

// hasMisledFlow also holds if a read has raced with itself, and neither copy has got the answer
// that the flow has. That answer may have a code which was never issued.
func (r *race) hasMisledFlow() bool {
	isMisled := func(s *step) bool { return s.early != nil && !tellAlike(*s.early, s.reply) }
	if slices.ContainsFunc(r.player.steps, isMisled) {
		return true
	}
	read := r.player.requestAt(r.held.place)
	if !r.held.place.IsRead() || r.held.place != r.rival.place || read.early == nil {
		return false
	}
	return !tellAlike(*read.early, r.held.reply) && !tellAlike(*read.early, r.rival.reply)
}

// tellAlike ignores the times in an answer.
func tellAlike(a, b history.Reply) bool {
	first, second := observed.ContentOf(a), observed.ContentOf(b)
	timeless := func(text string) string { return observed.Timestamp.ReplaceAllString(text, "") }
	return a.Status == b.Status && (first == second || timeless(first) == timeless(second))
}

// observe returns nil if there has been no race.
func (r *race) observe() *observed.Race {
	if r.held == nil || r.rival == nil {
		return nil
	}
	return &observed.Race{
		Held: r.held.observe(), Rival: r.rival.observe(), HasGoneOn: r.hasGoneOn,
		Start: r.start, Alone: r.alone,
		HasMisledFlow: r.hasMisledFlow(),
	}
}
