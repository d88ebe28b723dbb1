package world

// The faults of a process: its life, its clocks and its goroutines.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	in "github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// gracePeriod is the time between SIGTERM and SIGKILL, as in Kubernetes.
const gracePeriod = 30 * time.Second

// kills is the traits of a crash.
const kills = in.Local | in.Kills

const runtimeAdvice = "the deterministic runtime: add func TestMain(m *testing.M) { simtest.Main(m) }"

var (
	processStart = in.Point(faultspec.ProcessStart)
	handlerStart = in.Point(faultspec.HandlerStart)
	waiting      = in.Of(faultspec.Time)
	restarting   = in.Lasting(in.RestartDelay)
	theRuntime   = in.Requirement{What: runtimeAdvice, Holds: underRuntime}
)

func underRuntime(site, *setting) bool { return simos.Available() }

func init() {
	firstVisit := func(s site, _ *setting) bool { return s.Occurrence == 1 && !s.Acted }
	define(definition{Kind: faults.Crash, Cause: in.Crash, Traits: kills, Outage: in.Anywhere, Tries: []try{
		{Position: unanswered, At: in.Call, Spans: restarting, Priority: in.First},
		{Position: unanswered, At: file, Spans: restarting, Priority: in.First},
		// between an effect and the call that would record it
		{Position: before, At: in.Acted, Spans: restarting, Priority: in.First},
		{Position: before, At: in.And(in.Call, in.Not(in.Acted)), Spans: restarting},
		{Position: before, At: in.And(file, firstVisit), Spans: restarting},
		{Position: before, At: in.Passive, Spans: restarting},
		{Position: after, At: in.Request, Spans: restarting},
	}, FollowUps: []in.FollowUp{
		// Most programs read their files only when they start, and find none in the fault-free run.
		{At: in.Reread, Faults: in.Tried(faults.ReadError, nil)},
	}}, crash)

	// To a store it is a plain crash, unless the store keeps dead sessions.
	hasSession := func(s site, x *setting) bool { return x.Uses(s.Process, x.KeepDeadSessions...) }
	connected := func(s site, x *setting) bool {
		return (x.Uses(s.Process, faultspec.Network) || hasSession(s, x)) && x.Allows(faults.Crash)
	}
	expendable := func(s site, x *setting) bool { return x.MayLose(s.Process) }
	either := func(s site, x *setting) bool { return connected(s, x) || expendable(s, x) }
	define(definition{
		Kind: faults.SilentCrash, Cause: in.Crash, Traits: kills,
		Simpler: faults.Crash, Outage: either, Loses: true,
		Tries: []try{
			{Position: unanswered, At: in.And(in.Call, expendable)},
			{Position: before, At: in.And(in.Early, expendable)},
			{Position: before, At: in.And(waiting, expendable)},
			{Position: before, At: in.And(in.Passive, connected), Spans: restarting},
			{Position: unanswered, At: in.And(in.Call, hasSession, connected), Spans: restarting},
		},
	}, func(t *Task, f faults.Fault) {
		t.process.instance.os.Vanish(f.Span)
		crash(t, f)
	})

	// What a stale PID breaks does not depend on the very call, so a few sites are enough.
	knowsPID := func(s site, x *setting) bool { return slices.Contains(x.KnowPID, s.Process) && x.Allows(faults.Crash) }
	early := func(s site, _ *setting) bool { return s.Call && s.Occurrence <= 2 }
	define(definition{
		Kind: faults.ReusePID, Cause: in.Crash, Traits: kills,
		Simpler: faults.Crash, Needs: theRuntime, Outage: knowsPID,
		Tries: []try{
			{Position: before, At: in.And(knowsPID, waiting), Spans: restarting},
			{Position: unanswered, At: in.And(knowsPID, early), Spans: restarting},
		},
	}, func(t *Task, f faults.Fault) {
		t.process.reusedPID = t.process.instance.os.PID()
		crash(t, f)
	})

	define(definition{
		Kind: faults.Freeze, Cause: in.Crash, Traits: in.Local | in.Holds | in.Suspends | in.Resumable,
		Outage: in.Anywhere,
		Tries: []try{
			{Position: before, At: in.Call, Spans: in.Leases},
			{Position: unanswered, At: in.Call, Spans: in.Leases},
			{Position: after, At: in.Request, Spans: in.Leases},
			{Position: before, At: waiting, Spans: in.OneLease},
		},
	}, func(t *Task, f faults.Fault) {
		if t.process.freeze(f.Span); !t.detached {
			t.Pause()
		}
	})

	grace := in.Lasting(gracePeriod)
	define(definition{
		Kind: faults.Terminate, Cause: in.Shutdown, Traits: kills | in.Graceful,
		FixedSpan: true, Outage: underRuntime,
		Tries: []try{
			{Position: after, At: in.And(handlerStart, underRuntime), Spans: grace},
			{Position: before, At: in.And(in.Passive, underRuntime), Spans: grace},
			{Position: after, At: in.And(in.Call, underRuntime), Spans: grace},
			{Position: unanswered, At: in.And(in.Call, underRuntime), Spans: grace},
		},
	}, func(t *Task, f faults.Fault) { t.process.terminate(f.Position, f.Span) })

	// Only a crash table knows the other version, and so where to try it.
	define(definition{Kind: faults.Deploy, Cause: in.Rollout, Traits: in.Graceful, Needs: theRuntime}, func(t *Task, _ faults.Fault) {
		if deploy := t.process.world.Deploy; deploy != nil {
			deploy()
		}
	})

	aClock := func(s site, x *setting) bool { return simos.Available() || x.Uses("", faultspec.Engine) }
	define(definition{
		Kind: faults.SetClock, Cause: in.ClockSkew, Traits: in.Corrupts,
		Needs: in.Requirement{What: runtimeAdvice, Holds: aClock}, Lasts: in.UntilHealed,
		Tries: []try{
			{Position: before, At: processStart, Spans: skews(1, -1, 10, -10)},
			{Position: after, At: in.Early, Spans: skews(1, -1)}, // a step, as NTP makes one
			{Position: after, At: handlerStart, Spans: skews(1, -1)},
			{Position: before, At: in.And(waiting, underRuntime), Spans: skews(1, -1)},
		},
	}, func(t *Task, f faults.Fault) {
		t.process.clock.offset = f.Span
		t.process.updateOS()
	})

	define(definition{Kind: faults.Pause, Cause: in.SlowCall, Traits: in.Local | in.Holds | in.Suspends, Needs: theRuntime, Tries: []try{
		{Position: before, At: in.Of(faultspec.Sync), Spans: in.Lasting(in.MaxPause)},
	}, FollowUps: []in.FollowUp{
		// A background commit can get ahead of the code that it belongs to.
		{At: in.During, Faults: in.CrashBefore},
	}}, func(t *Task, f faults.Fault) { t.process.world.pauseGoroutine(t, f.Span) })

	usesAtomics := func(s site, x *setting) bool { return slices.Contains(x.UseAtomics, s.Process) }
	define(definition{Kind: faults.PreemptAtomics, Cause: in.NoFault, Needs: theRuntime, Harmless: true, Tries: []try{
		{Position: before, At: in.And(processStart, usesAtomics), Priority: in.Noise},
	}}, func(t *Task, _ faults.Fault) { t.process.instance.os.PreemptAtomics() })

	concurrent := func(_ site, x *setting) bool { return x.Concurrent }
	periods := func(faults.Fault) []int { return []int{0, 1, 2} }
	define(definition{Kind: faults.Prioritize, Cause: in.NoFault, Needs: theRuntime, Harmless: true, Counts: periods, Tries: []try{
		{Position: before, At: in.And(processStart, concurrent), Priority: in.Noise},
	}}, func(t *Task, f faults.Fault) {
		t.process.priorities = &f.Count
		t.process.instance.os.Prioritize(f.Count)
	})

	define(definition{Kind: faults.MapOrder, Cause: in.NoFault, Needs: theRuntime, Harmless: true, Tries: []try{
		{Position: before, At: processStart},
		{Position: before, At: processStart, Priority: in.Noise},
	}}, func(t *Task, _ faults.Fault) {
		t.process.variesMapOrder = true
		t.process.instance.os.VaryMapOrder()
	})
}

// crash kills the task's process, and does not return.
func crash(t *Task, f faults.Fault) {
	t.process.Kill("crash", f.Span)
	panic(t.process.world.config.Killed)
}

// skews returns fractions of the largest clock skew.
func skews(divisors ...time.Duration) in.Spans {
	return func(_ site, x *setting) (all []time.Duration) {
		for _, divisor := range divisors {
			all = append(all, x.ClockSkew/divisor)
		}
		return all
	}
}
