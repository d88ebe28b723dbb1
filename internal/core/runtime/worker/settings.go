package worker

// The environment variables that say when the test binary may start itself again.

import (
	"fmt"
	"os"
)

const (
	// supervisorVariable, if "off", keeps the test binary from ever starting itself again.
	supervisorVariable = "FENCEPOST_SUPERVISOR"
	// freshVariable selects the runs that a fresh process replays: none with "off", also passing
	// ones with "all", and otherwise failures.
	freshVariable = "FENCEPOST_FRESH_REPLAY"
)

// CheckSettings returns an error if one of the variables has an unknown value.
func CheckSettings() error {
	if value := os.Getenv(supervisorVariable); value != "" && value != "off" {
		return fmt.Errorf("%s is %q; it must be off or unset", supervisorVariable, value)
	}
	if value := os.Getenv(freshVariable); value != "" && value != "off" && value != "all" {
		return fmt.Errorf("%s is %q; it must be all, off or unset", freshVariable, value)
	}
	return nil
}

// mayRestart reports whether this process may start its binary again. A debugger needs the tests in
// the process that it has started.
func mayRestart() bool { return os.Getenv(supervisorVariable) != "off" && !Replaying() && !debugged() }

// ReplaysFailures reports whether a fresh process is to replay failing runs.
func ReplaysFailures() bool { return os.Getenv(freshVariable) != "off" && mayRestart() }

// ReplaysPasses reports whether a fresh process is to replay a sample of passing runs.
func ReplaysPasses() bool { return os.Getenv(freshVariable) == "all" && mayRestart() }
