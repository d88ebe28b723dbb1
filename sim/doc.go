// Package sim runs real engines in a simulated world: processes that can be killed, frozen and
// restarted, a MongoDB model, one virtual clock, and one scheduler. It is the harness's own; users
// want [simtest], which is built on it and runs ordinary Go code.
//
//	w, err := sim.New(sim.Config{Seed: 7, Plan: plan})
//	...
//	w.Add("worker", func(ctx context.Context, p *sim.Process) error {
//		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
//		...
//	})
//	journal := w.Run()
//
// A World is single-threaded and shares nothing with other worlds, so a sweep runs one on each
// core. Given the same processes, plan and seed it writes the same journal, byte for byte. It never
// reads a real clock, runs goroutines in parallel, uses a global random source, or depends on map
// order.
//
// The scheduler, the clock and the processes are the core's. This package plugs MongoDB, the engine
// and the guards' stores into them.
//
// # The replica set
//
// If the plan has replica set faults, the database has three members. Commands go to the member
// that the process believes is the primary. Reads and writes use the majority concerns, as
// engine/store/mongostore does. The journal records a write, under its author, once it is
// majority-committed. A write that is rolled back never appears, so the invariants catch a client
// that saw it acknowledged.
package sim
