// Package explore searches for runs that violate an invariant, and shrinks the failures. It is the
// harness's own; users want [simtest].
//
// The strategies are:
//
//   - [Places] injects each fault of the catalogue, alone, at every injection point. It is the
//     coverage gate: it fails if a declared point is never reached.
//   - [Exhaustive] injects a crash at every point and position that a run reaches, and then every
//     second crash that can follow.
//   - [Random] generates workloads, faults and schedules, and disables some kinds of fault in each
//     run (swarm testing). With a Depth it uses PCT, which has a known chance of finding a bug.
//   - [Coverage] mutates the cases that reached something new.
//
// A search uses all cores, with one run on each. What it visits depends only on its options, not on
// the number of cores, unless a time budget cuts it short.
//
// [simtest]: https://pkg.go.dev/github.com/fencepost-sim/fencepost/simtest
package explore
