// Package player injects the simulator's faults into real processes: SIGKILL and SIGSTOP at named
// protocol steps, lost and delayed messages, and primary step-downs. It records what happens.
// Package chaos, above it, gives the verdict.
//
// The processes need no instrumentation. Each reaches MongoDB through its own wire protocol proxy.
// Every engine command names its step in the "comment" field, so the proxy knows when a process
// reaches an injection point. A command without a comment, such as one of Pulse, is recognized by
// what it does, and one outside the protocol is named by its kind. A service's handlers become
// visible if they call the address in HandlerVariable.
//
// A run produces a journal like that of a simulation. It merges what the proxies saw, what the
// processes report about their handlers, and the database's change stream, which gives the order of
// all writes.
package player
