package simtest

import (
	"context"
	"maps"
	"slices"
)

// Client adds a process that drives the system under test. It gets no faults, as with
// [World.Driver], and the run ends once all clients have returned nil, and [World.Until] holds if
// it is set. Without Until, it also waits for an engine's events, and for the jobs of
// [World.AtLeastOnce] and [World.ExactlyOnce]. A client that returns an error restarts a second
// later, like any process.
//
// An engine's events are awaited for the groups that subscribe within the first 15 minutes of a run
// without faults.
//
// If the code under test is a client library, run it with [World.Go]: its calls need faults.
func (w *World) Client(name string, run func(ctx context.Context, p *Process) error) {
	if run == nil {
		w.Go(name, nil) // which panics
	}
	if w.returned == nil {
		w.returned = map[string]bool{}
	}
	w.returned[name] = false
	w.Driver(name)
	if w.ordinary = true; w.isolate {
		run = w.isolated(run)
	}
	w.addProcess(name, func(ctx context.Context, p *Process) error {
		err := w.runMain(ctx, p, run)
		w.returned[name] = err == nil && ctx.Err() == nil
		return err
	})
}

func (w *World) waitingClients() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(w.returned)), func(name string) bool { return w.returned[name] })
}

// untilClientsReturn is called once the world is built.
func (w *World) untilClientsReturn() {
	if also := w.until; len(w.returned) > 0 {
		w.until = func() bool {
			for _, returned := range w.returned {
				if !returned {
					return false
				}
			}
			return also == nil || also()
		}
	}
}
