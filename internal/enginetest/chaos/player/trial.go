package player

// A trial publishes a few events to a running service, and injects one fault. Each is a round of
// its own, so the workers start only once for a whole table.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Trial is one fault for a service, with the load and the handler that lead to it.
type Trial struct {
	Name string
	// Patience is how long the load is repeated while the fault has not been injected.
	Patience time.Duration

	faults []faults.Fault // alternatives: only the first that is reached is injected
	events int            // how often each of Service.Events is published; zero means once
	script script
}

// restartAfter is how long a crashed worker of a service stays down.
const restartAfter = 300 * time.Millisecond

func crashAt[Point ~string](position faults.Position, point Point) faults.Fault {
	return faults.Fault{
		Kind: faults.Crash, Process: faults.AnyProcess, Point: string(point), Position: position, Occurrence: 1, Span: restartAfter,
	}
}

// rows are the scenarios of the crash table, for a service. Most crashes are tied to commands, so
// they do not need a visible handler.
var rows = []Trial{
	{Name: "crash-before-handler", faults: []faults.Fault{
		crashAt(faults.After, protocol.AttemptClaim), crashAt(faults.After, protocol.OrderClaim),
	}},
	{Name: "crash-during-handler", faults: []faults.Fault{crashAt(faults.After, protocol.HandlerStart)}},
	{Name: "crash-after-side-effect", faults: []faults.Fault{crashAt(faults.Before, protocol.AttemptSucceed)}},
	{Name: "crash-after-history-success", faults: []faults.Fault{crashAt(faults.After, protocol.AttemptSucceed)}},
	{Name: "crash-after-history-error", script: script{fails: true}, faults: []faults.Fault{crashAt(faults.After, protocol.AttemptFail)}},
	// Every heartbeat stalls, since a worker may time one out and send another.
	{Name: "heartbeat-stall", script: script{untilLost: true}, faults: []faults.Fault{{
		Kind: faults.Stall, Process: faults.AnyProcess, Point: string(protocol.AttemptHeartbeat),
		Position: faults.Before, Occurrence: 1, Count: faults.All,
	}}},
	{Name: "dropped-notification", faults: []faults.Fault{{
		Kind: faults.Drop, Process: faults.AnyProcess, Occurrence: 1, Count: faults.All,
	}}},
}

// Rows returns the trials of the crash table. Each has the name of its scenario.
func Rows() []Trial { return slices.Clone(rows) }

// Row returns the trial of a scenario.
func Row(scenario string) (Trial, error) {
	var known []string
	for _, row := range rows {
		if row.Name == scenario {
			return row, nil
		}
		known = append(known, row.Name)
	}
	return Trial{}, fmt.Errorf("%w: %s cannot run on a service; use one of: %s", ErrUnfit, scenario, strings.Join(known, ", "))
}

// Bench is a running service, on which trials run one after another.
type Bench struct{ run *run }

// WithBench starts the workers of options.Service, calls use, and stops them.
func WithBench(ctx context.Context, options Options, workers int, use func(*Bench) error) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r, err := start(ctx, options, scenarios.Workload{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.release(cancel)) }()
	r.addProcesses(workers)
	r.trial.Store(&Trial{})
	if err := r.startWorkers(); err != nil {
		return err
	}
	if err := use(&Bench{r}); err != nil {
		return err
	}
	r.close()
	return nil
}

// Try runs a trial. Its fault was not injected if the round has no Faults. After a round that has
// not settled, the bench is unfit for another.
func (b *Bench) Try(trial Trial) (*Round, error) {
	r, began := b.run, time.Now()
	await := r.awaitWorkers
	if len(trial.faults) > 0 && trial.faults[0].Kind == faults.Drop {
		await = r.awaitStreams
	}
	if err := await(); err != nil {
		return nil, err
	}
	r.trial.Store(&trial)
	r.maxStall.Store(0)
	r.faults.expectOne(r.options.Service.Load != "")
	r.plan(trial.faults...)
	settled, err := r.loadUntilFault(&trial)
	if err != nil {
		return nil, err
	}
	r.faults.clear()
	r.drops.clear()
	timeout := r.recoveryLimit()
	if !settled {
		timeout = 0 // it has passed already
	}
	round, err := r.finish(false, timeout)
	if err != nil {
		return nil, err
	}
	round.Lasted = time.Since(began)
	return round, nil
}

// loadUntilFault repeats the load of a trial until its fault has been injected, or its patience
// has run out. It reports false if the events did not settle in time.
func (r *run) loadUntilFault(trial *Trial) (settled bool, err error) {
	deadline := time.Now().Add(trial.Patience)
	source := r.source()
	for {
		r.restart(source)
		if r.options.Service.Load != "" {
			if err := r.awaitLoad(); err != nil {
				return false, err
			}
			_, err := r.wait(trial.Patience, r.record.hasInjected)
			return true, err
		}
		settled, err := r.settle(r.recoveryLimit(), source.isDone)
		if err != nil || !settled || len(trial.faults) == 0 || r.record.hasInjected() || time.Now().After(deadline) {
			return settled, err
		}
	}
}

func (r *record) hasInjected() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.injected) > 0
}

// eventsOfTrial returns how often the publisher sends each event, or zero for without end.
func (r *run) eventsOfTrial() int {
	if trial := r.trial.Load(); trial != nil {
		return cmp.Or(trial.events, 1)
	}
	return 0
}
