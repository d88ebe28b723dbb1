package player

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
)

// workload takes the actions of a scene, each when it is due.
type workload struct {
	player *Player
	scene  scene.Scene
	// actions has those that are left.
	actions scene.Actions
	// latest is the index of the step whose work the client waits for. It is -1 after a read.
	latest int
	// looksAt is when the state is next read, while a request waits for a recovery.
	looksAt time.Duration
	// answered counts the steps that renewGap has seen with their answer.
	answered int
	// secondBegins is when a Send with scene.OnTheSecond is due, or 0 before its turn.
	secondBegins time.Duration
}

// advance takes the workload one step on, and reports whether it is over.
func (w *workload) advance(now crashtable.Moment) (over bool) {
	p := w.player
	p.flow.handOver()
	p.race.watchHold()
	w.renewGap()
	if p.Run.IsQuiet(0, now.Time) {
		p.stages.endUpgrade()
	}
	if p.race.overtaking() == nil && (p.IsBusy() || now.Time < w.nextTurn()) {
		return false
	}
	if !p.seen.Begun.IsSet() {
		w.begin(now)
	}
	if p.flow.isOver { // it will not come to the other steps
		w.actions = slices.DeleteFunc(w.actions, func(a scene.Action) bool { return a.Kind == scene.Send && p.requestAt(a.Place()) == nil })
	}
	next := w.actions.Index(scene.Send)
	switch {
	case w.hasSentAll() && !w.isStageDue():
		p.Run.Hurry(false)
		return true
	case w.isRecovering(now.Time):
	case w.isStageDue():
		p.stages.beginBetweenSteps(w.takeStage())
	case w.isDue(scene.OnTheSecond) && w.secondBegins == 0:
		w.awaitSecond(now.Time)
	case w.isEarly(now.Time):
	case next >= 0 && p.requestAt(w.actions[next].Place()) != nil:
		w.send(next)
	case len(p.flow.unsentReads) > 0:
		w.sendRead()
	default:
		p.flow.await(now.Time)
	}
	return false
}

func (w *workload) isEarly(now time.Duration) bool { return w.dueIn(now) > w.player.Run.Tick()/2 }

// isDue reports whether the next action has a timing, and the flow has come to its request.
func (w *workload) isDue(when scene.Timing) bool {
	return w.isNextAt(when) && w.player.requestAt(w.actions[0].Place()) != nil
}

func (w *workload) isNextAt(when scene.Timing) bool {
	return w.isNext(scene.Send) && w.actions[0].When == when
}

// awaitSecond lets the client's goroutines end their usual tick first. From then on they are quick
// enough to send several requests in one second.
func (w *workload) awaitSecond(now time.Duration) {
	run := w.player.Run
	awake := run.Start().Add(now + run.Tick())
	w.secondBegins = awake.Truncate(time.Second).Add(time.Second).Sub(run.Start())
	run.Hurry(true)
}

// dueIn returns for how long the wall clock or the timetable of a control run holds the client
// back, or 0.
func (w *workload) dueIn(now time.Duration) time.Duration {
	p := w.player
	next := w.actions.Index(scene.Send)
	switch {
	case now < w.secondBegins:
		return w.secondBegins - now + crashtable.HurriedTick // isEarly rounds
	case p.Run.Timetable == nil:
	case !p.seen.Started.IsSet():
		return max(0, p.Run.Timetable[history.Setup]-now)
	case next >= 0 && p.requestAt(w.actions[next].Place()) != nil:
		return max(0, p.Run.Timetable[w.actions[next].Place()]-now)
	case len(p.flow.unsentReads) > 0:
		return max(0, p.Run.Timetable[p.flow.unsentReads[0].place]-now)
	}
	return 0
}

// nextTurn returns when the last request has had the time for its work.
func (w *workload) nextTurn() time.Duration {
	since := w.player.Active
	if w.isNextAt(scene.RightAfter) {
		return since
	}
	if w.isNextAt(scene.AfterFault) {
		since = max(since, w.player.Run.Calm())
	}
	return since + traffic.Gap + w.timeForWork()
}

func (w *workload) begin(now crashtable.Moment) {
	p := w.player
	p.enter(Working)
	p.seen.Begun = now
	p.flow.heard = now.Time
	if p.options.Records.Before {
		p.seen.Before, _ = p.read() // the reading at the end reports an error
		p.seen.HeldBefore = countByKind(p.stores.held())
	}
	if gap := p.options.Gap; gap == GapAtRequests {
		p.stores.leave(gap)
	}
}

// renewGap follows each answer, since that step may have set a sequence and so closed its gap.
func (w *workload) renewGap() {
	p := w.player
	if p.options.Gap != GapAtRequests {
		return
	}
	answered := 0
	for _, s := range p.steps {
		if s.isSent() && s.Deliveries[0].IsDone() {
			answered++
		}
	}
	if answered > w.answered {
		w.answered = answered
		p.stores.leave(GapAtRequests)
	}
}

func (w *workload) hasSentAll() bool {
	return !w.actions.Has(scene.Send) && (w.player.flow.isOver || w.actions.Has(scene.End))
}

// send takes the index of an action.
func (w *workload) send(next int) {
	p := w.player
	if send := w.actions[next]; send.Place().IsRead() {
		w.prepare(-1)
	} else {
		w.prepare(send.Step)
	}
	count := p.ReleaseNext(w.actions[next:], func(a scene.Action) *traffic.Delivery { return w.deliveryOf(p.race.take(a), a) })
	w.actions = slices.Delete(w.actions, next, next+count)
	if w.isNext(scene.Evict) {
		w.actions = w.actions[1:]
	}
	if w.isNext(scene.Send) && w.actions[0].IsRival() {
		p.Run.Hurry(true)
	}
}

func (w *workload) sendRead() {
	p := w.player
	w.prepare(-1)
	if at, ok := p.Run.Timetable[history.Eviction]; ok && p.Run.Now >= at {
		p.stores.evictCaches()
	}
	send := scene.Action{Replica: w.scene.Client.ReadsAt}
	d := w.deliveryOf(p.flow.unsentReads[0], send)
	d.BeginAt(send.Replica)
	p.Release(d)
	p.flow.unsentReads = p.flow.unsentReads[1:]
}

func (w *workload) isNext(kind scene.Kind) bool { return w.actions.Index(kind) == 0 }

// prepare comes before each request. It takes the index of a step, or -1 for a read.
func (w *workload) prepare(step int) {
	p := w.player
	p.stages.endUpgrade()
	w.latest = step
	w.looksAt = 0
	if p.options.Records.Between {
		if listing, err := p.read(); err == nil {
			p.seen.Between[len(p.sentSteps())] = listing
		}
	}
	if w.isNext(scene.Evict) {
		p.stores.evictCaches()
	}
}

func (w *workload) deliveryOf(s *step, send scene.Action) *traffic.Delivery {
	p := w.player
	if !slices.Contains(p.Requests, s.Request) {
		p.Requests = append(p.Requests, s.Request)
	}
	s.asked.isCut = send.IsCut
	d := &traffic.Delivery{Request: s.Request, Replicas: p.app.serving(s.role), HangsUp: w.scene.Client.HangsUp}
	if w.scene.Versions != nil {
		replicas := p.app.ReplicasOf(s.role)
		d.Replicas = []string{replicas[send.Replica%len(replicas)]}
	}
	if work := w.timeForWork(); work > 0 {
		d.Accepted = func() { p.Run.Suspend(send.Yielding, work+traffic.Gap/2) }
	}
	return d
}

// add gives a new step of the flow its Send, unless the scene has one, or ends before it.
func (w *workload) add(step int) {
	if step >= w.scene.Actions.Steps() && !w.actions.Has(scene.End) {
		w.actions = append(w.actions, scene.Action{Step: step})
	}
}

// hasCutFlow reports whether an error of the flow would be due to the scene's End.
func (w *workload) hasCutFlow() bool {
	end := w.actions.Index(scene.End)
	return end >= 0 && len(w.player.steps) >= w.actions[end].Step
}

// declines returns how many calls each outside host is to have declined by now.
func (w *workload) declines() (count int) {
	p := w.player
	if w.isNext(scene.Decline) && len(p.steps) == 0 && p.seen.Begun.IsSet() {
		return 1
	}
	for _, r := range p.Requests {
		if r.Fails {
			count++
		}
	}
	return count
}

// isStageDue is asked when the last step has had the time for its work.
func (w *workload) isStageDue() bool {
	next := w.actions.Index(scene.Deploy)
	switch {
	case next < 0, w.actions[next].When == scene.AtFault:
		return false
	case w.actions[next].When == scene.AtEnd:
		return w.hasSentAll()
	}
	return !w.actions[:next].Has(scene.Send)
}

func (w *workload) takeStage() scene.Stage {
	next := w.actions.Index(scene.Deploy)
	stage := w.actions[next].Stage
	w.actions = slices.Delete(w.actions, next, next+1)
	return stage
}

// deployAtFault is the effect of faults.Deploy.
func (w *workload) deployAtFault() {
	p := w.player
	next := w.actions.Index(scene.Deploy)
	if next >= 0 && w.actions[next].When == scene.AtFault && !p.stages.isUnderWay() {
		p.seen.Deploy.InFlight = len(p.sentSteps())
		p.stages.begin(w.takeStage())
		p.stages.stopProcesses()
	}
}

// timeForWork is what the last step gets for its work in the background.
func (w *workload) timeForWork() time.Duration {
	pace := w.player.options.Pace
	switch {
	case !w.player.seen.Begun.IsSet(), w.latest < 0, !w.scene.Client.IsPaced:
		return 0
	case w.latest < len(pace.Work):
		return pace.Work[w.latest]
	}
	return pace.FurtherWork
}

// isRecovering keeps a fault from changing the order of a flow's steps and their work. Its
// assertions then hold, and only a step that overtakes mixes the two.
func (w *workload) isRecovering(now time.Duration) bool {
	p := w.player
	maxWait := p.options.Pace.MaxWait
	if sent := p.sentSteps(); maxWait > 0 && len(sent) > 0 && now > sent[len(sent)-1].Deliveries[0].Offer.At.Time+maxWait {
		return false
	}
	since := p.outside.lastDecline()
	isDisturbed := since > 0 || len(p.Run.Faults) > 0
	return w.scene.Client.AwaitsRecovery && isDisturbed && !p.Run.IsQuiet(since, now) && !w.hasCaughtUp(now)
}

// hasCaughtUp reports whether the flow has a request to send, and the state is as it usually is by
// then. To wait any longer would only cost time.
func (w *workload) hasCaughtUp(now time.Duration) bool {
	p := w.player
	if p.options.Pace.UsualAfter == nil || len(p.flow.waiting) == 0 || now < w.looksAt {
		return false
	}
	isUsual := p.options.Pace.UsualAfter(len(p.sentSteps()))
	if isUsual == nil {
		return false
	}
	defer p.comparing()()
	w.looksAt = now + p.Recovery/8
	listing, err := p.read()
	return err == nil && isUsual(listing)
}
