package world

// The world's side of package simos: packets, exits and SIGTERM for user code.

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// link implements simos.Link.
type link struct{ *Instance }

// InstanceOf returns the incarnation that a process of the kernel belongs to. It returns nil for
// nil, and for the test's own services.
func InstanceOf(p *simos.Process) *Instance {
	if p != nil {
		if l, is := p.Link.(*link); is {
			return l.Instance
		}
	}
	return nil
}

func (l *link) PartitionedFor() time.Duration {
	return l.process.partitionedUntil - l.process.world.bubble.Now()
}

func (l *link) CutFor(host string) time.Duration { return l.process.world.cutFor(l.process.name, host) }

// maxOutput bounds the writes that a run keeps of its processes' output. The oldest go first, since
// they are the farthest from a failure.
const maxOutput = 10_000

func (l *link) Print(text string) {
	l.process.world.print(journal.Output{Process: l.process.index, Text: text})
}

// Narrate adds a line to the timeline, for the process with that number. It is no event, so it
// changes neither the schedule nor the hash of the run.
func (w *World) Narrate(process int, text string) {
	w.print(journal.Output{Process: process, Text: text, Note: true})
}

func (w *World) print(output journal.Output) {
	j := w.journal
	output.Before, output.Time = len(j.Events), w.bubble.Now()
	j.Output = append(j.Output[max(0, len(j.Output)+1-maxOutput):], output)
}

// Note takes no step, so that it changes no schedule.
func (l *link) Note(text string) { l.recordNow(journal.Remarked, &journal.Remark{Text: text}) }

// SendPacket differs from a call in that nothing waits for the packet: a stall or a partition
// delays it, and it arrives even if the sender has given up or died.
func (l *link) SendPacket(packet simos.Packet, deliver func(simos.Transit)) (err error) {
	point, what := packet.Point, packet.Text
	if packet.Meaning != "" {
		what += faultspec.Decoded + packet.Meaning
	}
	var op *operation.Op
	if packet.CallsGRPC {
		op = new(operation.At(point))
		op.Does = operation.CallsGRPC
	}
	origin, sending := "", l.process.world.Hooks.Sending
	if p := simos.Current(); sending != nil && p != nil {
		origin = p.Origin(packet)
	}
	l.pass(context.Background(), point, packet.Text, func() {
		w, t := l.begin()
		if origin != "" {
			sending(len(w.journal.Events), origin)
		}
		c := Call{w, t, externalPeer, Message{Point: point, Kind: what, Op: op}}
		c.issue()
		t.sending = true
		due := w.CountHit(t, point)
		lost := w.Inject(t, due, faults.Before) || slices.Contains(w.refusals, point)
		if fault, fired := t.Injected(faults.HalfOpen); fired {
			err = simos.HalfOpen(fault.Span)
		} else if !lost {
			_, split := t.Injected(faults.SplitPacket)
			_, duplicate := t.Injected(faults.DuplicatePacket)
			transit := simos.Transit{Delay: t.delay, Split: split, Duplicate: duplicate}
			for _, planned := range due {
				if f := planned.Fault; f.Kind == faults.GRPCError {
					transit.GRPCStatus, transit.Refused = cmp.Or(f.Count, grpcUnavailable), f.Position == before
				}
			}
			deliver(transit)
			c.Applied(0, nil)
			lost = w.Inject(t, due, faults.Unanswered)
		}
		errText := ""
		if lost {
			err, errText = ErrNoAnswer, "the connection was reset"
			if strings.HasPrefix(point, simos.PointDatagram) {
				errText = "the datagram was lost"
			}
		}
		c.reply(journal.Answered, 0, errText)
		w.Inject(t, due, faults.After)
	})
	return err
}

func (l *link) Exit(failure error, report func()) {
	p, w := l.process, l.process.world
	l.goroutines.Post(func() {
		if l.dead {
			return
		}
		w.Spawn(p, "exit", func() {
			if failure != nil {
				p.Report(failure)
			}
			if w.closing {
				p.Kill(DiedByExit, 0)
				return
			}
			if report(); failure != nil {
				p.fail(DiedByExit)
				return
			}
			p.finish()
		})
	})
}

// finish ends a process that has succeeded. After SIGTERM its replacement starts.
func (p *Process) finish() {
	restart := time.Duration(0)
	if p.instance.terminated {
		restart = restartDelay
	}
	p.Kill("done", restart)
	p.exited()
}

// terminate sends SIGTERM, then SIGKILL after the grace period. After a reply the signal is delayed
// slightly, so that it arrives while the process is acting on that reply.
func (p *Process) terminate(position faults.Position, grace time.Duration) {
	w, inst := p.world, p.instance
	signal := func() {
		switch inst.terminated = true; {
		case inst.dead:
		case inst.goroutines != nil:
			p.stopUserCode()
		default:
			p.close()
		}
	}
	if position == faults.After {
		w.HoldRun(time.Millisecond, signal)
	} else {
		signal()
	}
	w.HoldRun(grace, func() {
		if !inst.dead {
			inst.os.CheckDeadlock()
			p.Kill(string(faults.Crash), restartDelay)
		}
	})
}

// Retire stops the process for good, as a deployment does when it scales down: SIGTERM, and SIGKILL
// after the grace period. That is no fault, and the process does not restart.
func (p *Process) Retire() {
	inst := p.instance
	p.Stop()
	p.world.After(gracePeriod, func() {
		if !inst.dead {
			p.Kill(DiedByExit, 0)
		}
	})
}

// Redeploy terminates the live processes that are not spared, after which they restart. Like the
// shutdown of a run, it waits for the faults to end: until then it does nothing, and reports false.
func (w *World) Redeploy(spared func(process string) bool) bool {
	if w.activeFaults+w.ambientFaults > 0 {
		return false
	}
	for _, p := range w.processes {
		if p.dead || spared(w.journal.ProcessName(p.index)) {
			continue
		}
		if p.instance.goroutines != nil { // otherwise terminate records it
			w.Record(journal.Event{Kind: journal.ProcessClosing, Process: p.index})
		}
		p.terminate(faults.Before, gracePeriod)
	}
	w.redeployed = true
	return true
}

// Revive starts a process again that has retired.
func (p *Process) Revive() {
	if p.retired && p.dead {
		p.retired = false
		p.start()
	}
}

// Start starts a process again that is gone, whatever has ended it.
func (p *Process) Start() {
	p.retired = true
	p.Revive()
}

// updateOS publishes the process's clock offset and frozen state to its user goroutines.
func (p *Process) updateOS() { p.instance.os.Set(p.clock.offset, p.frozen > 0) }

// Stop sends SIGTERM, after which the process does not restart. Unlike Retire it kills nothing, so
// a shutdown that hangs is still there for the checks at the end of the run.
func (p *Process) Stop() {
	p.retired = true
	p.stopUserCode()
}

// Suspend keeps the process from running for a while, as a machine's sleep does. That is no fault.
func (p *Process) Suspend(span time.Duration) { p.freeze(span) }
