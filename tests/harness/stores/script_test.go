//go:build fencepost_integration

package stores

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

// script lists what processes a, b, … do, each with its own client, and what they must observe.
type script[C any] struct {
	name, fault string
	processes   []func(*actor[C])
	want        string // the lines of actor.record, by time and process
}

type actor[C any] struct {
	context.Context
	client C
	record func(...any)
}

func sleep(seconds time.Duration) { time.Sleep(seconds * time.Second) }

// run runs the script and its replays. store returns the function that connects a process.
func (s script[C]) run(t *testing.T, store func(*simtest.World) func(context.Context) C) {
	twins.NeedRuntime(t)
	hashes := make([]string, 20)
	err := explore.Each(len(hashes), func(replay int) error {
		var lines []string
		report, err := simtest.Explore(simtest.Options{Plan: "\n" + s.fault}, func(w *simtest.World) {
			connect, began := store(w), time.Now()
			for i, process := range s.processes {
				w.Go(string(rune('a'+i)), func(ctx context.Context, p *simtest.Process) error {
					process(&actor[C]{ctx, connect(ctx), func(values ...any) {
						line := fmt.Sprintf("%02.0fs %s: %s", time.Since(began).Seconds(), p.Name(), fmt.Sprintln(values...))
						lines = append(lines, strings.TrimSpace(line))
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
		slices.SortStableFunc(lines, func(a, b string) int { return strings.Compare(a[:5], b[:5]) })
		if got := strings.Join(lines, "; "); got != s.want || len(report.NotTriggered)+len(report.Ineffective) > 0 {
			return fmt.Errorf("run %d:\n got %s\nwant %s\nnot triggered, ineffective: %v %v",
				replay, got, s.want, report.NotTriggered, report.Ineffective)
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

// setupError returns the error of a world that cannot be simulated.
func setupError(t *testing.T, plan string, build func(*simtest.World)) string {
	twins.NeedRuntime(t)
	_, err := simtest.Explore(simtest.Options{Plan: plan}, func(w *simtest.World) {
		w.Never("unused")
		build(w)
	})
	return fmt.Sprint(err)
}

// outlastsLease requires that the search delays a process beyond its two-minute lease.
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
	}), "span=2m0s")
}
