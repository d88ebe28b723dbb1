package injection

// Cause says in plain words why an application has ended otherwise than it usually does. An
// earlier cause is more ordinary, so harm under it is worse.
type Cause int

// The causes.
const (
	// NoFault is a repeated request, a rival, a second replica, or merely another schedule.
	NoFault Cause = iota + 1
	// Rollout and Rollback are a change of version, where a restart in its place does no harm.
	Rollout
	Rollback
	// Shutdown is an orderly one, as in every deploy.
	Shutdown
	// SlowCall succeeds in the end. If its caller gives up first, the cause is UnknownResult.
	SlowCall
	// FailedCall has had no effect, and its caller has got an error.
	FailedCall
	// UnknownResult is a call that may have had its effect.
	UnknownResult
	// Outage is a call that fails again and again, so that a few retries do not help.
	Outage
	LostNotification
	ClockSkew
	// Crash includes a process that stands still for longer than its leases, since the others
	// cannot tell that from a crash.
	Crash
)
