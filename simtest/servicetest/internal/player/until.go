package player

// When a run is over, once all its requests have their answers.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

const (
	// Patience is for how many times Recovery a state must stand before it is reported, or becomes
	// a reference.
	Patience = 3
	// restless is after how many times Recovery a state that still changes is reported as such.
	restless = 20
)

// Until decides when a run is over. Each run needs its own.
type Until interface {
	// await is called at each tick after the workload.
	await(p *Player, now crashtable.Moment)
}

func (p *Player) lastActivity() time.Duration { return max(p.Active, p.flow.heard, p.Run.Calm()) }

// FixedWait is for a reference, which cannot yet tell work from heartbeats.
type FixedWait struct {
	// Times is for how many times Recovery it waits.
	Times time.Duration
}

func (w FixedWait) await(p *Player, now crashtable.Moment) {
	if now.Time < p.lastActivity()+w.Times*p.Recovery {
		return
	}
	p.seen.State, p.seen.Unreadable = p.read()
	p.seen.Held = countByKind(p.stores.held())
	p.stores.describe(&p.seen)
	p.end(p.observe())
}

// Settled waits until the state has not changed for Patience times Recovery.
type Settled struct {
	// Form says which changes count.
	Form *outcome.Form
	// IsEnough may end the run earlier, once the state has not changed for Recovery.
	IsEnough func(*observed.Observation) bool

	// last is the latest reading, at readAt.
	last   *outcome.Snapshot
	readAt time.Duration
	// retained has the holds that have lasted since the state last changed.
	retained []state.Hold
}

func (s *Settled) await(p *Player, now crashtable.Moment) {
	if now.Time < p.Run.Calm() || (s.readAt > 0 && now.Time <= s.readAt+p.Recovery/2) {
		return
	}
	defer p.comparing()()
	s.readAt = now.Time
	isOverdue := now.Time > p.lastActivity()+restless*p.Recovery
	p.seen.State, p.seen.Unreadable = p.read()
	if p.seen.Unreadable != nil {
		if isOverdue {
			p.end(p.observe())
		}
		return
	}
	snapshot := s.Form.Apply(p.seen.State)
	held := p.stores.held()
	if s.last == nil || !snapshot.Equal(s.last) {
		p.Idle = now
		s.retained = slices.Clone(held)
	}
	s.retained = slices.DeleteFunc(s.retained, func(h state.Hold) bool { return !slices.Contains(held, h) })
	p.seen.Held = countByKind(s.retained)
	s.last = snapshot
	var lateness time.Duration
	if p.Run.HasJumped() { // which may have delayed a timer
		lateness = p.Recovery
	}
	switch {
	case p.Run.IsQuiet(p.Idle.Time+lateness, now.Time):
		seen := p.observe()
		if p.Run.IsQuiet(p.Idle.Time+(Patience-1)*p.Recovery, now.Time) || s.IsEnough(seen) {
			p.end(seen)
		}
	case isOverdue && p.Idle == now:
		p.seen.IsRestless = true
		p.end(p.observe())
	}
}
