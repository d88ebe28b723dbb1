package scenarios

import (
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// daily are the scenarios of everyday use, in which a handler is stopped or an event has to wait.
var daily = []Scenario{
	{
		Name:  "deploy",
		Title: "a deploy interrupts a handler",
		Story: "Close gives up after a second, and cancels a handler that needs 20 s. Its worker releases " +
			"the attempt, and a new process runs it without spending a retry. At most once: the delivery " +
			"ends without another run.",
		Workload: Workload{
			Standby: 1, Deploy: true, RollAt: 2 * time.Second, Patience: time.Second,
			Topics: []TopicLoad{{Options: noRetries, Do: Work{Time: 20 * time.Second}}},
		},
		Expect: runsAgain(engine.CodeWorkerLost),
	},
	{
		Name:  "hung-handler",
		Title: "a handler hangs until its timeout",
		Story: "The handler would take an hour. After its timeout of 15 s its context is cancelled, and " +
			"the attempt fails as handler_timeout.",
		Workload: Workload{Topics: []TopicLoad{{
			Options: engine.SubscribeOptions{MaxRetries: engine.NoRetries, Timeout: 15 * time.Second},
			Do:      Work{Time: time.Hour},
		}}},
		Expect: func(Variant) Expectation {
			return Expectation{Starts: 1, Attempts: []string{engine.CodeHandlerTimeout}, Status: "error"}
		},
	},
	{
		Name:  "snooze",
		Title: "a handler snoozes beyond its event's retention",
		Story: "Events are kept for 30 s. The handler snoozes for 100 s, and its event stays " +
			"meanwhile. The same attempt then runs again, and no retry is " +
			"spent. At most once: the delivery fails instead.",
		Workload: Workload{
			EventRetention: 30 * time.Second,
			Topics:         []TopicLoad{{Options: noRetries, Do: Work{SnoozeUntil: 100 * time.Second}}},
		},
		Expect: runsAgain(engine.CodeHandlerError),
	},
	{
		Name:  "delayed-event",
		Title: "an event is delayed beyond its retention, and its discoverer dies",
		Story: "Events are kept for 30 s, from the end of their delay of 100 s. The discoverer dies " +
			"before it creates the attempt. Reconciliation creates it, due at the end of the delay.",
		Workload: Workload{EventRetention: 30 * time.Second, Topics: []TopicLoad{{Delay: 100 * time.Second}}},
		Faults:   []faults.Fault{crash(string(protocol.DeliveryCreate), faults.After)},
		Expect:   once,
	},
}

var noRetries = engine.SubscribeOptions{MaxRetries: engine.NoRetries}

// runsAgain expects the first attempt to start twice, or to fail with the code under at-most-once.
func runsAgain(code string) func(Variant) Expectation {
	return func(v Variant) Expectation {
		if v.AtMostOnce() {
			return Expectation{Starts: 1, Attempts: []string{code}, Status: "error"}
		}
		return Expectation{Starts: 2, Effects: 1, Attempts: []string{"success"}, Status: "success"}
	}
}
