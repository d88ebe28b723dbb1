package world

// When the faults of a run are over, so that calls have to succeed again.

import (
	"cmp"
	"math"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// Never is the time at which a fault ends that only Heal can end.
const Never = time.Duration(math.MaxInt64 / 2)

// disruption follows the journal, to which the backends add faults too.
type disruption struct {
	read    int           // events
	until   time.Duration // see Disrupted
	lasting bool          // a fault without an end has fired
	failing map[int]bool  // the processes whose disk has failed in their current life
	healed  bool
	unended bool // a fault that only Heal ends has fired since the last Heal
}

// Disrupted returns when the last fault so far ends, or -1 if there was none. A fault counts for
// twice its span, since clients back off for about as long as an outage has lasted.
func (w *World) Disrupted() time.Duration {
	d := &w.disruption
	if d.failing == nil {
		d.until, d.failing = -1, map[int]bool{}
	}
	for ; d.read < len(w.journal.Events); d.read++ {
		event := &w.journal.Events[d.read]
		switch data := event.Data.(type) {
		case *journal.Fault:
			d.add(event, data.Kind, data.Span)
		case *journal.Obstacle:
			d.add(event, data.Fault.Kind, data.Fault.Span)
		case *journal.Life:
			if event.Kind == journal.ProcessStarted && d.until >= 0 {
				delete(d.failing, event.Process)
				d.until = max(d.until, event.Time)
			}
		}
	}
	if d.lasting || len(d.failing) > 0 {
		return Never
	}
	return d.until
}

func (d *disruption) add(event *journal.Event, kind faults.Kind, span time.Duration) {
	switch definition, _ := injection.Lookup(kind); {
	case definition.Harmless:
		return
	case definition.Lasts == injection.UntilHealed:
		d.lasting, d.unended = true, true
	case definition.Lasts == injection.UntilRestart:
		d.failing[event.Process], d.unended = true, true
	}
	d.until = max(d.until, event.Time+2*span.Abs())
}

// NeedsHealing reports whether Heal has something to do. That can be so again after it, since a
// call that was in flight still gets its faults.
func (w *World) NeedsHealing() bool {
	w.Disrupted()
	return !w.disruption.healed || w.disruption.unended
}

// Heal injects no more faults, ends those that have no end of their own, and restarts the processes
// whose disks have failed, as an operator would. A task calls it.
func (w *World) Heal() {
	d := &w.disruption
	if !w.NeedsHealing() {
		return
	}
	w.journal.Healed = cmp.Or(w.journal.Healed, w.now)
	if d.healed, d.unended = true, false; d.lasting {
		d.lasting, d.until = false, max(d.until, w.now)
	}
	for _, p := range w.processes {
		if p.maxLatency, p.maxDiskLatency, p.clock.offset = 0, 0, 0; !p.dead {
			p.updateOS()
		}
		if inst := p.instance; d.failing[p.index] && !p.dead {
			w.HoldRun(max(0, d.until-w.now), func() {
				if !inst.dead {
					p.Kill("crash", restartDelay)
				}
			})
		} else if p.dead {
			delete(d.failing, p.index)
		}
	}
}
