package world

// The faults between a process and any of its peers.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	in "github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// retransmission is how long Linux takes to give up on a silent peer.
const retransmission = 15 * time.Minute

// oneCall is the traits of a fault that hits a single call.
const oneCall = in.Local | in.OneCall

var aCall = in.Requirement{
	What: "a call", Holds: in.And(in.Not(in.Passive), in.Not(in.Embedded), in.Not(in.Of(faultspec.Process, faultspec.Sync, faultspec.Files))),
}

func init() {
	lose := func(t *Task, _ faults.Fault) { t.lost = true }
	define(definition{Kind: faults.LoseCall, Cause: in.FailedCall, Traits: oneCall, Needs: aCall, Tries: []try{
		{Position: before, At: in.Call},
	}}, lose)
	define(definition{Kind: faults.LoseReply, Cause: in.UnknownResult, Traits: oneCall, Needs: aCall, Tries: []try{
		{Position: unanswered, At: in.And(in.Call, in.Not(in.Point(simos.PointDatagram)))},
	}}, lose)

	define(definition{Kind: faults.Refuse, Cause: in.FailedCall, Needs: aCall, Tries: []try{{Position: before, At: in.Call, Spans: restarting}}},
		func(t *Task, f faults.Fault) { t.process.world.refuse(f.Point, f.Span) })

	define(definition{
		Kind: faults.Stall, Cause: in.SlowCall, Traits: oneCall | in.Holds | in.Resumable,
		Needs: in.Requirement{What: aCall.What, Holds: in.Not(in.Passive)},
		Tries: []try{
			{Position: before, At: in.Call, Spans: in.Leases},
			{Position: before, At: file, Spans: in.OneLease},
			{Position: unanswered, At: in.Request, Spans: in.Leases},
		},
		FollowUps: []in.FollowUp{{At: in.NextCall, Faults: in.CrashBefore}},
	}, func(t *Task, f faults.Fault) {
		if !t.detached && t.process.world.stallCall(t, f.Span, t.process.world.HoldRun) {
			t.lost = true
		}
	})

	aCaller := func(s site, x *setting) bool { return x.Uses(s.Process, faultspec.Remote()...) }
	connected := func(s site, x *setting) bool { return aCaller(s, x) || x.Uses(s.Process, faultspec.Engine) }
	define(definition{
		Kind: faults.Partition, Cause: in.UnknownResult, Traits: in.Local | in.Holds | in.Resumable,
		Outage: connected, Isolates: true,
		Tries: []try{
			{Position: before, At: in.Call, Spans: in.Leases},
			{Position: unanswered, At: in.Call, Spans: in.Leases},
			{Position: before, At: waiting, Spans: in.OneLease},
		},
	}, func(t *Task, f faults.Fault) {
		t.process.world.partition(t.process, f.Span)
		t.lost = t.lost || !t.sending
	})

	define(definition{
		Kind: faults.Latency, Cause: in.SlowCall, Traits: in.Local | in.Slows,
		Needs: in.Requirement{What: "a process that makes calls", Holds: aCaller}, Lasts: in.UntilHealed,
		Tries: []try{
			{Position: before, At: processStart, Spans: in.Lasting(500 * time.Millisecond)},
			{Position: before, At: processStart, Spans: in.Lasting(5*time.Millisecond, 50*time.Millisecond, 500*time.Millisecond), Priority: in.Noise},
		},
	}, func(t *Task, f faults.Fault) { t.process.setLatency(f.Span) })

	// relayConn applies it.
	relayed := func(s site, _ *setting) bool { return faultspec.Relayed(s.Point) && !s.IsEmbedded() }
	in.Define(definition{
		Kind: faults.TruncateReply, Cause: in.UnknownResult, Traits: oneCall,
		Needs: in.Requirement{What: "a command of a server other than MongoDB", Holds: relayed},
		Tries: []try{{Position: unanswered, At: in.Early}},
	})

	// link.Send applies these to a packet.
	in.Define(definition{
		Kind: faults.SplitPacket, Cause: in.NoFault, Traits: in.Local,
		Needs: in.AtPoint(simos.PointSend), Tries: []try{{Position: before, At: in.Call}},
	})
	in.Define(definition{
		Kind: faults.HalfOpen, Cause: in.UnknownResult, Traits: in.Local,
		Needs: in.AtPoint(simos.PointSend), FixedSpan: true,
		Tries: []try{
			{Position: before, At: in.Call, Spans: in.Lasting(retransmission)},
		},
	})
	in.Define(definition{Kind: faults.DuplicatePacket, Cause: in.NoFault, Needs: in.AtPoint(simos.PointDatagram), Tries: []try{
		{Position: before, At: in.Call},
	}})
}

// stallCall stalls a call whose context may end first, in which case the message is lost. Outside a
// bubble, callers wait until their client's timeout.
func (w *World) stallCall(t *Task, span time.Duration, hold holder) (lost bool) {
	if t.sending {
		t.delay += span
		hold(span, func() {})
		return false
	}
	if after, timesOut := w.TimesOut(t.callContext, span); timesOut {
		hold(span, func() {})
		w.stall(t, after, hold)
		return true
	}
	if w.bubble == nil || t.callContext == nil {
		w.stall(t, span, hold)
		return false
	}
	hold(span, func() {})
	t.sleep(t.callContext, span, nil)
	return t.callContext.Err() != nil
}

// Stall blocks one call. The run does not end before it returns.
func (w *World) Stall(t *Task, span time.Duration) { w.stall(t, span, w.HoldRun) }

func (w *World) stall(t *Task, span time.Duration, hold holder) {
	inst := t.process.instance
	hold(span, func() {
		if !inst.dead {
			w.MakeReady(t)
		}
	})
	t.Suspend()
}

func (w *World) refuse(point string, span time.Duration) {
	w.refusals = append(w.refusals, point)
	w.HoldWhileAlive(span, func() {
		i := slices.Index(w.refusals, point)
		w.refusals = slices.Delete(w.refusals, i, i+1)
	})
}

// partition cuts the process off from the network. It affects the machine, so it survives a
// restart.
func (w *World) partition(p *Process, span time.Duration) {
	p.partitions++
	p.partitionedUntil = max(p.partitionedUntil, w.now+span)
	w.linksCut()
	w.config.Plugin.LinksCut(func(_, to string) bool { return to == p.name })
	w.HoldWhileAlive(span, func() { p.partitions-- })
}
