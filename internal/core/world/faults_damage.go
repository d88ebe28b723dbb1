package world

// Files that are damaged while their process is down.

import (
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	in "github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

func init() {
	replica := func(s site, x *setting) bool { return x.MayLose(s.Process) && x.Uses(s.Process, faultspec.Files) }
	places := func(f faults.Fault) []int { return []int{3 * f.Occurrence, 3*f.Occurrence + 1, 3*f.Occurrence + 2} }
	for _, kind := range []faults.Kind{faults.FlipBit, faults.TruncateFile} {
		define(definition{Kind: kind, Cause: in.Crash, Needs: theRuntime, OptIn: true, Damages: true, Outage: replica, Counts: places, Tries: []try{
			{Position: before, At: in.And(replica, in.Passive), Spans: restarting},
		}}, func(t *Task, f faults.Fault) {
			p, w := t.process, t.process.world
			p.killAndDamage(f)
			panic(w.config.Killed)
		})
	}
}

func (p *Process) killAndDamage(f faults.Fault) {
	w, inst := p.world, p.instance
	if p.dead || !p.finishRemarks(func() { p.killAndDamage(f) }) || inst.dead {
		return
	}
	p.Kill(string(faults.Crash), f.Span)
	// The time varies the place, since faults at a time all have the same counts.
	if what := w.config.Kernel.DamageDisk(p.name, f.Count+int(w.now.Milliseconds()), f.Kind == faults.TruncateFile); what != "" {
		w.Record(journal.Event{Kind: journal.Remarked, Process: p.index, Data: &journal.Remark{Text: "✗ on its disk,", Detail: what}})
	}
}
