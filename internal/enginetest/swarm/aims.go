package swarm

import "github.com/fencepost-sim/fencepost/faults"

// The aims of the three guarantees.
var (
	// Convergence kills or holds up workers between the writes that belong together, also while a
	// backlog hides what they have left.
	Convergence = Aim{
		Features: []string{"replicas"},
		Likely:   []string{"a backlog", "a waiting backlog", "ReconcileBatch"},
		Kinds:    []faults.Kind{faults.Crash, faults.Crash, faults.Crash, faults.Crash, faults.Stall},
		Points:   []string{"discovery.lease", "delivery.create", "attempt.create", "attempt.succeed", "attempt.fail", "delivery.succeed"},
	}

	// Fencing pauses or cuts off workers for longer than their leases, while handlers go on.
	Fencing = Aim{
		Features: []string{"replicas", "long handlers", "stubborn handlers"},
		Likely:   []string{"warning signs"},
		Kinds:    []faults.Kind{faults.Freeze, faults.Freeze, faults.Partition, faults.Partition},
		Points: []string{
			"attempt.heartbeat", "attempt.heartbeat", "order.heartbeat", "order.handoff", "attempt.succeed", "attempt.fail", "attempt.snooze",
			"effect.perform", "handler.end",
		},
	}

	// NextAttempt kills and pauses workers around the failures of handlers, and delays their
	// writes, while operators and deploys change what follows a failure.
	NextAttempt = Aim{
		Features: []string{"replicas", "lasting failures", "MaxRetries"},
		Likely:   []string{"Snooze", "Delay", "Retry", "Skip", "Version", "Replaces", "a rollback"},
		Kinds:    []faults.Kind{faults.Crash, faults.Crash, faults.Crash, faults.Freeze, faults.LateCommand},
		Points:   []string{"effect.perform", "attempt.fail", "attempt.reap", "attempt.retry", "attempt.snooze", "delivery.fail"},
	}
)
