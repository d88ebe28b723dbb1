package stores

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

// script is what processes a, b, … do with a client each, and what they must see.
type script[C any] struct {
	name, fault string
	processes   []func(*actor[C])
	want        string // the lines of actor.say, by time and process
}

type actor[C any] struct {
	context.Context
	client C
	say    func(...any)
}

func sleep(seconds time.Duration) { time.Sleep(seconds * time.Second) }

// play runs the script and its replays. store returns how a process connects.
func (s script[C]) play(t *testing.T, store func(*simtest.World) func(context.Context) C) {
	twins.NeedRuntime(t)
	hashes := make([]string, 20)
	err := explore.Each(len(hashes), func(replay int) error {
		var said []string
		report, err := simtest.Explore(simtest.Options{Plan: "\n" + s.fault}, func(w *simtest.World) {
			connect, began := store(w), time.Now()
			for i, process := range s.processes {
				w.Go(string(rune('a'+i)), func(ctx context.Context, p *simtest.Process) error {
					process(&actor[C]{ctx, connect(ctx), func(what ...any) {
						line := fmt.Sprintf("%02.0fs %s: %s", time.Since(began).Seconds(), p.Name(), fmt.Sprintln(what...))
						said = append(said, strings.TrimSpace(line))
					}})
					return nil
				})
			}
		})
		if err != nil {
			return err
		}
		if len(report.Failures) > 0 {
			return fmt.Errorf("%s", simtest.Describe(&report.Failures[0]))
		}
		slices.SortStableFunc(said, func(a, b string) int { return strings.Compare(a[:5], b[:5]) })
		if got := strings.Join(said, "; "); got != s.want || len(report.Unstruck)+len(report.Ineffective) > 0 {
			return fmt.Errorf("run %d:\n got %s\nwant %s\nidle faults: %v %v", replay, got, s.want, report.Unstruck, report.Ineffective)
		}
		hashes[replay] = report.Journal.Hash()
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(slices.Compact(hashes)) != 1 {
		t.Error("the replays differ")
	}
}

func all[T any](items ...T) []T { return items }

// refusal returns the error of a world that cannot be simulated.
func refusal(t *testing.T, plan string, build func(*simtest.World)) string {
	twins.NeedRuntime(t)
	_, err := simtest.Explore(simtest.Options{Plan: plan}, func(w *simtest.World) {
		w.Never("unused")
		build(w)
	})
	return fmt.Sprint(err)
}

// outlastsLease requires that the search delays a process beyond the two minutes that it asks for.
func outlastsLease(t *testing.T, store func(*simtest.World) (acquire func(context.Context) error)) {
	contains(t, twins.Fails(t, "the lease runs out", func(w *simtest.World) {
		acquire, late := store(w), w.Never("the lease runs out")
		w.Go("a", func(ctx context.Context, p *simtest.Process) error {
			err := acquire(ctx)
			if w.Now() > 2*time.Minute {
				late.Saw(p, "it has")
			}
			return err
		})
	}), "span=2m30s")
}
