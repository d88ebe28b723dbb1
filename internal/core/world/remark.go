package world

// Reports of user code to the test's invariants. One lets other goroutines run, as the effect that
// it stands for would. But its process must not die in it: the test would count an effect without
// what the code does next, or the reverse, although the code has no injection point in between.

import (
	"context"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
)

// remark is a report that a goroutine waits for.
type remark struct {
	text   string
	apply  func()
	resume func() // lets the goroutine go on without its task
}

// Remark adds a note to the journal. It blocks like Here.
func (inst *Instance) Remark(text string) { inst.Report(text, func() {}) }

// Report is Remark, and calls apply in the same step. apply must not block. Once Report has begun,
// the process dies only after it has returned, unless another goroutine panics or calls os.Exit.
func (inst *Instance) Report(text string, apply func()) {
	inst.Here()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	r := &remark{text, apply, cancel}
	inst.remarks.Add(r)
	// It returns early if finishRemarks has recorded the remark.
	inst.pass(ctx, "remark", text, func() {
		_, t := inst.begin()
		inst.record(r, t.id)
	})
}

func (inst *Instance) record(r *remark, task int) {
	if p := inst.process; inst.remarks.Remove(r) {
		p.world.Record(journal.Event{Kind: journal.Remarked, Process: p.index, Task: task, Data: &journal.Remark{Text: r.text}})
		r.apply()
	}
}

// maxRemarkRounds keeps a goroutine that does nothing but report from being immortal.
const maxRemarkRounds = 20

// finishRemarks is called before a process is killed. It records the pending reports, and lets
// their goroutines run until they block, for which a frozen process thaws early. That takes a task
// of the process: for another caller, finishRemarks starts one that calls kill, and returns false.
func (p *Process) finishRemarks(kill func()) (finished bool) {
	w, inst := p.world, p.instance
	for range maxRemarkRounds {
		pending := inst.remarks.List()
		if len(pending) == 0 {
			break
		}
		if p.frozen > 0 {
			p.frozen = 1
			p.thaw()
		}
		if w.current == nil || w.current.process != p || w.current.ended {
			w.Spawn(p, "kill", kill)
			return false
		}
		for _, r := range pending {
			inst.record(r, 0)
			w.Wake(inst, r.resume)
		}
		w.current.Pause()
	}
	for _, r := range inst.remarks.List() {
		inst.record(r, 0)
	}
	return true
}
