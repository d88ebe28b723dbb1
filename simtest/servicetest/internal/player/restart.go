package player

// What a program writes merely because it starts again.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
)

func (p *Player) hasRestarted(worker string) bool {
	lives := 1
	if p.stages.needsMigration() {
		lives++
	}
	return p.Run.Current(worker).Life > lives
}

// Restart describes the latest start of each program that has had several. It reads the whole
// journal, so it is only for a run that has a difference.
func (p *Player) Restart() (r observed.Restart) {
	workers := slices.DeleteFunc(slices.Concat(p.app.Workers()...), func(worker string) bool { return !p.hasRestarted(worker) })
	if len(workers) == 0 {
		return r
	}
	r.HasHappened = true
	r.FollowsStartUp = slices.ContainsFunc(p.Run.Faults, func(f history.Interval) bool { return f.From.Time < traffic.StartUp })
	ofClient := p.Run.CallsOf(traffic.Client)
	for _, worker := range workers {
		from := p.Run.Now - p.Run.Uptime(worker)
		to := endOfStart(worker, from, ofClient)
		for _, call := range p.Run.CallsOf(worker) {
			if call.IsDurable && from <= call.Time && call.Time < to {
				r.Targets = append(r.Targets, call.Target)
				r.Events = append(r.Events, call.Event)
			}
		}
	}
	return r
}

// endOfStart returns when a worker gets its first request after a start, unless that takes long.
func endOfStart(worker string, began time.Duration, ofClient []crashtable.Deed) time.Duration {
	isRequest := func(call crashtable.Deed) bool {
		return call.Time >= began && call.Verb == "send" && call.Peer == worker
	}
	end := began + traffic.StartUp
	if first := slices.IndexFunc(ofClient, isRequest); first >= 0 {
		return min(end, ofClient[first].Time)
	}
	return end
}
