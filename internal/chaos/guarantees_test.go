package chaos

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/player"
)

var jobLife = &player.Life{Collection: "jobs", Queue: []string{"jobs", "locks"}, Claim: "claim", Ends: []string{"end"}, Attempts: 1}

// traceOf parses steps such as "a claim": a process, and what it does. A command may be followed by
// "stale", "refused" and the ID of another job.
func traceOf(text string) (trace player.Trace) {
	for line := range strings.SplitSeq(text, ",") {
		words := strings.Fields(line)
		step := player.Step{Process: words[0], Name: words[1], Collection: "jobs", ID: "1", Changes: true}
		switch step.Name {
		case "starts":
			step = player.Step{Process: words[0], Kind: player.HandlerStart}
		case "lock", "unlock", "count":
			step.Collection = "locks"
			step.Creates = step.Name == "lock"
		case "fault":
			step = player.Step{Process: words[0], Kind: player.Injection}
		}
		for _, word := range words[2:] {
			switch word {
			case "stale":
				step.IsStale = true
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
		{player.HeartbeatStall, first + takeover + ", a end stale", 0, "fencing: true"},
		{player.HeartbeatStall, first + takeover + ", a heartbeat stale", time.Minute, "fencing: true"},
		{player.HeartbeatStall, first + takeover + ", a end stale refused, b end", time.Minute, "fencing: false"},
		{player.HeartbeatStall, first + takeover + ", a end stale 2", 0, "fencing: false"},
		{player.HeartbeatStall, first + takeover + ", a claim stale, a end stale", 0, stalled},
		{player.HeartbeatStall, first + ", b lock" + takeover + ", a unlock stale, a end stale refused", 0, "fencing: true"},
		{player.HeartbeatStall, first + ", b lock" + takeover + ", a unlock stale refused, a end stale refused", 0, "fencing: false"},
		{player.HeartbeatStall, first + ", b count" + takeover + ", a count stale, a end stale refused", 0, "fencing: false"},
		{player.HeartbeatStall, first + takeover, time.Minute, stalled},
		{player.CrashDuringHandler, first + takeover, 0, "next attempt: false"},
		{player.CrashDuringHandler, first, 0, "next attempt: true"},
		{player.HandlerError, first + takeover + ", c claim, c starts", 0, "next attempt: true"},
		{player.HandlerError, first + takeover + ", c claim, c starts", time.Minute, stalled},
		{player.HandlerError, first + ", a end", 0, ""}, // the handler has repeated its call
	} {
		round := &player.Round{Foreign: true, Settled: true, Lease: time.Second, Slow: c.stall, Trace: traceOf(c.trace)}
		got := ""
		for _, check := range guaranteeChecks(c.row, round, jobLife, nil) {
			got += fmt.Sprint(check.Name, ": ", isViolated(check))
		}
		if got+round.Unreached != c.want {
			t.Errorf("%s after %q: want %q, got %q", c.row, c.trace, c.want, got+round.Unreached)
		}
	}
}
