package engine_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// fleetLoad is a burst at 5 s for an unordered topic. Replies take 2 ms, and no poll helps.
type fleetLoad struct {
	processes, workers, events int
	subscribeAt, until         time.Duration
	work                       func(started int) time.Duration
}

// run counts the handlers that started, and the commands of each step.
func (f fleetLoad) run(t *testing.T) (started int, commands map[store.Point]int) {
	w, err := sim.New(sim.Config{Limit: f.until})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("publisher", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "shop"})
		if err = errors.Join(err, p.Sleep(ctx, 5*time.Second)); err == nil {
			_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], f.events))
		}
		return err
	})
	commands = map[store.Point]int{}
	handle := func(ctx context.Context, _ engine.Event[int]) error {
		started++
		return sim.Sleep(ctx, f.work(started))
	}
	for i := range f.processes {
		w.Add(fmt.Sprint("worker-", i), func(ctx context.Context, p *sim.Process) error {
			slow := &slowStore{p.Store(), p, 2 * time.Millisecond, func(c store.Command) { commands[c.Point]++ }}
			eng, err := p.Open(ctx, engine.Options{
				ConsumerGroup: "billing", Store: slow, Workers: f.workers, PollInterval: 10 * time.Second,
			})
			if err = errors.Join(err, p.Sleep(ctx, f.subscribeAt)); err == nil {
				options := engine.SubscribeOptions{Unordered: true, OffsetReset: engine.Earliest}
				_, err = orders.Subscribe(ctx, eng, options, handle)
			}
			return err
		})
	}
	w.Run()
	return started, commands
}

// Each handler outlasts the test, so the number that started is the number of workers in use.
func TestAFleetSharesABurstWithoutWaitingForAPoll(t *testing.T) {
	for _, events := range []int{16, 500} {
		for _, subscribeAt := range []time.Duration{0, 5500 * time.Millisecond} {
			started, _ := fleetLoad{
				processes: 4, workers: 4, events: events, subscribeAt: subscribeAt, until: 6 * time.Second,
				work: func(int) time.Duration { return time.Minute },
			}.run(t)
			if started != 16 {
				t.Errorf("%d events, subscribed at %v: %d of 16 workers are busy", events, subscribeAt, started)
			}
		}
	}
}

func TestProcessesRarelyContendForClaimsInABacklog(t *testing.T) {
	started, commands := fleetLoad{
		processes: 4, workers: 16, events: 1500, until: 7 * time.Second,
		work: func(n int) time.Duration { return time.Duration(n*37%100) * time.Millisecond },
	}.run(t)
	// Only a claim that won something is followed by a read.
	claims, won := commands[protocol.AttemptClaim], commands[protocol.EventRead]
	if started != 1500 || won < claims*4/5 {
		t.Errorf("%d of 1500 events started; %d of %d claims won, want four in five", started, won, claims)
	}
}
