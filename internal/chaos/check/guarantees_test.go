package check

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
)

var jobLife = &queue.Description{
	Foreign: "it polls jobs", Jobs: "jobs", Collections: []string{"jobs", "locks"}, Claims: []string{"claim"}, Ends: []string{"end"}, Attempts: 1,
}

// traceOf parses steps such as "a claim": a process, and what it does. A command may be followed by
// "stale", "uncommitted", "refused" and the ID of another job.
func traceOf(text string) (trace history.Trace) {
	for line := range strings.SplitSeq(text, ",") {
		words := strings.Fields(line)
		step := history.Step{Process: words[0], Name: words[1], Collection: "jobs", ID: "1", Changes: true}
		switch step.Name {
		case "starts":
			step = history.Step{Process: words[0], Kind: history.HandlerStart}
		case "lock", "unlock", "count":
			step.Collection = "locks"
			step.Creates = step.Name == "lock"
		case "fault":
			step = history.Step{Process: words[0], Kind: history.Injection}
		}
		for _, word := range words[2:] {
			switch word {
			case "stale":
				step.IsStale = true
			case "uncommitted":
				step.InTransaction = true
			case "refused":
				step.Changes = false
			default:
				step.ID = word
			}
		}
		trace = append(trace, step)
	}
	return trace
}

func TestATraceDecidesAGuaranteeUnlessAStallLeavesItOpen(t *testing.T) {
	const first, takeover = "a claim, a starts, a fault", ", b claim, b starts"
	for _, c := range []struct {
		row, trace string
		stall      time.Duration
		want       string
	}{
		{rows.HeartbeatStall, first + takeover + ", a end stale", 0, "fencing: true"},
		{rows.HeartbeatStall, first + takeover + ", a heartbeat stale", time.Minute, "fencing: true"},
		{rows.HeartbeatStall, first + takeover + ", a end stale refused, b end", time.Minute, "fencing: false"},
		{rows.HeartbeatStall, first + takeover + ", a end stale 2", 0, "fencing: false"},
		{rows.HeartbeatStall, first + takeover + ", a claim stale, a end stale", 0, Stalled},
		{rows.HeartbeatStall, first + ", b lock" + takeover + ", a unlock stale, a end stale refused", 0, "fencing: true"},
		{rows.HeartbeatStall, first + ", b lock" + takeover + ", a unlock stale refused, a end stale refused", 0, "fencing: false"},
		{rows.HeartbeatStall, first + ", b count" + takeover + ", a count stale, a end stale refused", 0, "fencing: false"},
		{rows.HeartbeatStall, first + takeover, time.Minute, Stalled},
		{rows.CrashDuringHandler, first + takeover, 0, "next attempt: false"},
		{rows.CrashDuringHandler, first, 0, "next attempt: true"},
		{rows.HandlerError, first + takeover + ", c claim, c starts", 0, "next attempt: true"},
		{rows.HandlerError, first + takeover + ", c claim, c starts", time.Minute, Stalled},
		{rows.HandlerError, first + ", a end", 0, ""}, // the handler has repeated its call
	} {
		run := &history.Run{Settled: true, Lease: time.Second, Slow: c.stall, Trace: traceOf(c.trace)}
		got := ""
		checks, isOpen := guaranteeChecks(c.row, run, jobLife, nil)
		if isOpen {
			got = Stalled
		}
		for _, check := range checks {
			got += fmt.Sprint(check.Name, ": ", IsViolated(check))
		}
		if got != c.want {
			t.Errorf("%s after %q: want %q, got %q", c.row, c.trace, c.want, got)
		}
	}
}

func TestAWriteInATransactionIsAnEffectOnlyWithItsCommit(t *testing.T) {
	q := &queue.Description{Starts: []string{"pay"}}
	for text, want := range map[string]int{
		"a pay, a fault, b pay": 2,
		"a pay uncommitted, a fault, b pay uncommitted, b commitTransaction":             1,
		"a pay uncommitted, a starts, a pay uncommitted, a commitTransaction":            1,
		"a pay uncommitted, a commitTransaction, b pay uncommitted, b commitTransaction": 2,
	} {
		if got := CountEffects(traceOf(text), q); got != want {
			t.Errorf("%s: %d effects, want %d", text, got, want)
		}
	}
}
