// Package world schedules, keeps time, kills and restarts processes, injects the faults of a plan,
// and writes the journal. It knows no store: one that clients reach by its wire protocol attaches
// through a [Relay], and one that runs inside the world through a [Plugin].
//
// # Scheduling
//
// Tasks are coroutines (iter.Pull). A task runs until it calls a server, sleeps or waits. The
// scheduler then resumes the task that the plan chooses, by default the one that has been ready
// longest. When no task is ready, the clock jumps to the next timer. Such calls take no virtual
// time: a slow call is a scheduling decision to run other tasks first, or to advance the clock
// while a task is ready.
//
// A call yields twice: before it is applied and before its reply is seen. A crash can
// therefore be injected before, between or after.
package world
