package check

import (
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
)

func TestATraceDecidesAGuarantee(t *testing.T) {
	const locking = "a lock, a pay, a end, a unlock"
	const held, takeover = "a claim, a pay, a fault", ", b claim 60s, b pay"
	slow := rows.Trial{Experiment: rows.Experiment{Kind: history.Restart, IsSlow: true}}
	for _, c := range []struct {
		trial             rows.Trial
		life, trace, want string
	}{
		{freeze, plainly, held + takeover + ", a end, b end futile", Fencing},
		{freeze, plainly, held + takeover + ", a renew, b end", Fencing},
		{freeze, plainly, held + takeover + ", a end futile, b end", ""},
		{freeze, plainly, held + takeover + ", a note, b end", ""},
		{freeze, plainly, held + takeover + ", a end-other, b end", ""},
		{freeze, plainly, held + takeover + ", a claim, a end", ""},
		{freeze, plainly, held + takeover + ", b limit, a limit, b end", ""},
		{freeze, locking, "a lock, a pay, a fault, b lock, b pay, a end, a unlock", Fencing},
		{freeze, locking, "a lock, a pay, a fault, b lock, b pay, a end, a unlock futile, b unlock", ""},

		{crash, plainly, held + takeover + ", b end", ""},
		{crash, plainly, held + takeover + ", c claim, c pay, c end", NextAttempt},
		{crash, plainly, held + ", b claim 60s, c claim, b end futile, c end", NextAttempt}, // the handler returns early
		{crash, plainly, held + takeover + ", b end, c claim 200s, c pay", NextAttempt},
		{crash, plainly, held + takeover + ", c claim 120s, c pay, c end", ""},              // b has outlived its lease
		{crash, plainly, held + ", b renew 60s, b pay, b renew, b pay, b end", NextAttempt}, // two takeovers in one process
		{crash, plainly, held + takeover + ", b renew, b pay, b end", ""},                   // one attempt repeats its call
		{crash, locking, "a lock, a fault, b lock, b pay, b end, b unlock, c lock, c unlock", ""},
		{refusal, plainly, "a claim, a fault, a pay, a end", ""},
		{refusal, plainly, "a claim, a fault, a fail, a claim, b claim, a pay, b pay, b end", NextAttempt},

		{slow, plainly, "a claim, a pay, a renew 20s, a fault, b claim 80s, b pay, a end futile, b end", Closing},
		{slow, plainly, "a claim, a pay, a renew 20s, a fault, a renew 40s, a end", ""},
		{slow, plainly, "a claim, a pay, a renew 20s, a fault, b claim 80s, b pay, b end", ""},      // it has exited
		{slow, plainly, "a claim, a pay, a fault 50s, b claim 60s, b pay, a end futile, b end", ""}, // it never renews
	} {
		run := runOf(c.trace, job(""), paid)
		run.HasRival = true
		if got := evidenceOf(t, "", runOf(c.life, job(""), paid)).with(c.trial, run).last().names(); got != c.want {
			t.Errorf("%q: want %q, got %q", c.trace, c.want, got)
		}
	}
}

func TestAStallLeavesASecondAttemptOpen(t *testing.T) {
	run := runOf("a claim, a fault, b claim, b pay, c claim, c pay, c end", job(""), paid)
	run.Slow = time.Minute
	if row := evidenceOf(t, "", runOf(plainly, job(""), paid)).with(crash, run).last(); row.Open != Stalled || row.Fails() {
		t.Errorf("got %q, %s", row.Open, row.names())
	}
}

func TestALimitOfAttemptsMustCoverCrashes(t *testing.T) {
	attempts := func(count int) *history.Run {
		run := runOf("a claim", `jobs {"_id": 1, "status": "dead"}`)
		run.Trace = append(run.Trace, slices.Repeat(traceOf("a starts, a fault"), count)...)
		return run
	}
	for crashes, want := range map[int]string{3: "", 5: AttemptLimit} {
		e := evidenceOf(t, "", runOf(plainly, job(""), paid)).with(rows.Trial{Name: rows.ErrorEveryTime}, attempts(3))
		if got := e.with(rows.Trial{Name: rows.CrashEveryTime}, attempts(crashes)).last().names(); got != want {
			t.Errorf("%d crashes: want %q, got %q", crashes, want, got)
		}
	}
}

func TestAWriteInATransactionIsAnEffectOnlyWithItsCommit(t *testing.T) {
	write := func(process string) history.Step {
		return history.Step{Process: process, Name: "pay", Changes: true, InTransaction: true}
	}
	commit := history.Step{Process: "b", Name: history.Commit}
	if got := CountEffects(history.Trace{write("a"), write("b"), commit}, &queue.Description{Starts: []string{"pay"}}); got != 1 {
		t.Errorf("got %d effects", got)
	}
}
