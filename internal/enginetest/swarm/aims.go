package swarm

import "github.com/fencepost-sim/fencepost/faults"

// The aims of the three guarantees.
var (
	// Convergence kills workers between the writes that belong together.
	Convergence = Aim{
		Features: []string{"replicas"},
		Kinds:    []faults.Kind{faults.Crash},
		Points:   []string{"discovery.lease", "delivery.create", "attempt.create", "attempt.succeed", "attempt.fail", "delivery.succeed"},
	}

	// Fencing pauses or cuts off workers for longer than their leases, while handlers go on.
	Fencing = Aim{
		Features: []string{"replicas", "long handlers", "stubborn handlers"},
		Kinds:    []faults.Kind{faults.Freeze, faults.Freeze, faults.Partition},
		Points:   []string{"attempt.heartbeat", "order.handoff", "attempt.succeed", "attempt.fail", "attempt.snooze", "effect.perform", "handler.end"},
	}

	// NextAttempt kills and pauses workers around the failures of handlers.
	NextAttempt = Aim{
		Features: []string{"replicas", "lasting failures", "MaxRetries"},
		Kinds:    []faults.Kind{faults.Crash, faults.Crash, faults.Freeze},
		Points:   []string{"effect.perform", "attempt.fail", "attempt.reap", "attempt.retry"},
	}
)
