// Package explore searches for runs of the engine that violate an invariant, and shrinks them. It
// is the harness's own; users want [simtest].
//
// A [Case] determines a run. [Search] is the one loop that runs cases, judges them and counts. A
// [Strategy] only says which cases to run, mostly by adding a fault where an earlier run has been:
//
//   - [Places] injects each fault of the catalogue, alone, at every injection point.
//   - [Crashes] injects a crash in every window of a run, and then every crash that can follow.
//   - [LostRequests] and [LostReplies] fail the command of every call site.
//   - [Random] draws cases, and can use PCT, or mutate those that reached something new.
//   - Package sweep, which also generates the workloads, aims all faults and the API's calls.
//
// To offer one as a --strategy of "simrun explore", add it to campaign.Strategies.
//
// A search uses all cores, with one run on each. What it visits depends only on its options, not on
// the number of cores, unless one of its [Limits] cuts it short.
//
// [simtest]: https://pkg.go.dev/github.com/fencepost-sim/fencepost/simtest
package explore
