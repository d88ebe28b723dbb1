//go:build fencepost_integration

package search

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

// checkTwins gives the fixed twin fewer random workloads than the default, which takes seconds.
func checkTwins(t *testing.T, invariant string, world func(fixed bool) func(*simtest.World)) {
	t.Run("faulty", func(t *testing.T) { twins.Fails(t, invariant, world(false)) })
	t.Run("fixed", func(t *testing.T) { simtest.Check(t, simtest.Options{Runs: 20, Budget: time.Hour}, world(true)) })
}

// logStore keeps records in a service. The faulty one holds a large record back in a buffer once it
// has been tuned, and loses it in a crash.
func logStore(fixed bool) func(*simtest.World) {
	return func(w *simtest.World) {
		var stored []string
		records := w.Durable("acknowledged records survive")
		w.Serve("disk", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if id := r.URL.Query().Get("id"); id != "" {
				stored = append(stored, id)
			}
		}))
		call := func(query string) error {
			return map[bool]error{false: errFailed}[post("disk/?"+query) == http.StatusOK]
		}
		w.Go("store", func(ctx context.Context, p *simtest.Process) error {
			var buffered []string
			tuned := false
			return p.Run(ctx, simtest.Workload{
				Ops: map[string]simtest.Op{
					"tune": func(context.Context, *simtest.Draw) error { tuned = true; return nil },
					"stat": func(context.Context, *simtest.Draw) error { return call("") },
					"put": func(_ context.Context, d *simtest.Draw) error {
						return records.Write(p, d.ID(), func() error {
							if len(d.Value()) > 20_000 && tuned && !fixed {
								buffered = append(buffered, d.ID())
								return nil
							}
							return call("id=" + d.ID())
						})
					},
				},
				Healed: func(context.Context) error {
					err := call("")
					return errors.Join(err, records.Scan(p, func() ([]string, error) { return slices.Concat(stored, buffered), nil }))
				},
			})
		})
	}
}

func TestABugOfTwoOperationsALargeValueAndACrashShrinksToThose(t *testing.T) {
	t.Run("faulty", func(t *testing.T) { twins.Fails(t, "acknowledged records survive", logStore(false)) })
	t.Run("fixed", func(t *testing.T) {
		long.Only(t)
		simtest.Check(t, simtest.Options{Runs: 20, Budget: time.Hour}, logStore(true))
	})
	plan := explore(t, simtest.Options{}, logStore(false)).Failures[0].Shrink().Outcome.Plan
	// The crash needs a place: a third call, or a gap.
	ops := slices.DeleteFunc(slices.Clone(plan.Workload.Ops), func(op faults.Op) bool {
		return op.Name == "stat" || op.Name == "put" && op.Values[0].Number == 0
	})
	if len(plan.Faults) != 1 || len(plan.Workload.Ops) > 3 || len(ops) != 2 || ops[0].Name != "tune" || ops[1].Name != "put" ||
		ops[1].Values[0].Number > 23_000 {
		t.Errorf("shrunk to:\n%s", plan)
	}
}

// The faulty pool keeps a connection that has failed.
func TestCallsMustSucceedAfterRecovery(t *testing.T) {
	pool := func(fixed bool) func(*simtest.World) {
		return func(w *simtest.World) {
			w.Serve("api", http.NotFoundHandler())
			w.Go("app", func(ctx context.Context, p *simtest.Process) error {
				broken, errMissing := false, errors.New("not found")
				return p.Run(ctx, simtest.Workload{Calls: 6, Expected: func(err error) bool { return err == errMissing }, Ops: map[string]simtest.Op{
					"get": func(ctx context.Context, d *simtest.Draw) error {
						return d.Retry(ctx, func() error {
							if broken = broken && !fixed || post("api") != http.StatusNotFound; broken {
								return errFailed
							}
							return errMissing
						})
					},
				}})
			})
		}
	}
	checkTwins(t, "operations succeed without faults", pool)
}

// Each bug needs one of the ready-made choices, and no fault.
func TestRandomWorkloadsReachWhatAScriptOmits(t *testing.T) {
	type library struct {
		last           time.Time
		busy           int
		closed, leaked bool
	}
	var without []faults.Kind
	for _, entry := range slices.Concat(faults.Catalogue, faults.UserCode) {
		without = append(without, entry.Kind)
	}
	for want, bug := range map[string]func(context.Context, *simtest.World, *library, *simtest.Draw) bool{
		"idle=": func(_ context.Context, _ *simtest.World, l *library, _ *simtest.Draw) bool {
			defer func() { l.last = time.Now() }()
			return !l.last.IsZero() && time.Since(l.last) > 30*time.Second
		},
		"context=": func(ctx context.Context, _ *simtest.World, l *library, _ *simtest.Draw) bool {
			l.leaked = l.leaked || ctx.Err() != nil
			return l.leaked
		},
		"op Close": func(_ context.Context, _ *simtest.World, l *library, _ *simtest.Draw) bool {
			if l.closed {
				select {}
			}
			return false
		},
		"setting size=2": func(_ context.Context, w *simtest.World, _ *library, _ *simtest.Draw) bool {
			return simtest.Setting(w, "size", 8, 4, 1) == 1
		},
		"goroutine=3": func(_ context.Context, _ *simtest.World, l *library, _ *simtest.Draw) bool {
			l.busy++
			defer func() { l.busy-- }()
			time.Sleep(time.Millisecond)
			return l.busy > 2
		},
		"word=": func(_ context.Context, _ *simtest.World, _ *library, d *simtest.Draw) bool {
			return strings.HasPrefix(simtest.From(d, "word", rapid.StringMatching(`[a-d]{3}`)), "cab")
		},
	} {
		world := func(w *simtest.World) {
			w.Go("app", func(ctx context.Context, p *simtest.Process) error {
				l := &library{}
				return p.Run(ctx, simtest.Workload{Close: func() error { l.closed = true; return nil }, Ops: map[string]simtest.Op{
					"use": func(ctx context.Context, d *simtest.Draw) error {
						return map[bool]error{true: errFailed}[bug(ctx, w, l, d)]
					},
				}})
			})
		}
		report := explore(t, simtest.Options{Budget: time.Hour, Without: without}, world)
		if len(report.Failures) == 0 || report.Warning != "" {
			t.Errorf("%s: %+v", want, report)
			continue
		}
		shrunk := report.Failures[0].Shrink().Outcome
		again := explore(t, simtest.Options{Seed: shrunk.Seed, Plan: shrunk.Plan.String()}, world)
		if text := shrunk.Plan.String(); !strings.Contains(text, strings.TrimSuffix(want, "3")) || len(shrunk.Plan.Workload.Ops) > 3 ||
			len(again.Failures) == 0 || again.Journal.Hash() != shrunk.Journal.Hash() {
			t.Errorf("want %s, at most three calls and the same replay:\n%s", want, text)
		}
	}
}

func TestAnOperationThatNeverSucceedsIsNamed(t *testing.T) {
	report := explore(t, simtest.Options{Runs: simtest.NoRuns}, func(w *simtest.World) {
		w.Go("app", func(ctx context.Context, p *simtest.Process) error {
			return p.Run(ctx, simtest.Workload{Expected: func(error) bool { return true }, Ops: map[string]simtest.Op{
				"full":  func(context.Context, *simtest.Draw) error { return errFailed },
				"works": func(context.Context, *simtest.Draw) error { return nil },
			}})
		})
	})
	if report.Status != simtest.PassedInPart || !strings.HasSuffix(report.Warning, "in any run: full") {
		t.Error(report.Status, report.Reasons)
	}
}

func TestTheRunEndsWhenAllClientsHaveReturned(t *testing.T) {
	report := twins.Passes(t, func(w *simtest.World) {
		quiet(w)
		w.Go("server", func(ctx context.Context, _ *simtest.Process) error { <-ctx.Done(); return nil })
		for i := range 2 {
			calls := w.ExactlyOnce(fmt.Sprint("client ", i, " is spared"), "call")
			w.Client(fmt.Sprint("client-", i), func(_ context.Context, p *simtest.Process) error {
				time.Sleep(time.Duration(i) * time.Minute)
				calls.Did(p, "call")
				post("api")
				return nil
			})
		}
		w.Finally("the run is short", func() error { return map[bool]error{true: errFailed}[w.LastFault() == 0 && w.Now() > 2*time.Minute] })
	})
	if report.Status != simtest.Passed {
		t.Error(report.Reasons)
	}
}

func TestTheReadyMadeChecks(t *testing.T) {
	// a, b and c are acknowledged in turn. The outcomes of x and y are unknown.
	for history, want := range map[string]string{
		"one:abc two:bc scan:abc":     "",
		"one:axbyc two:ab scan:cbaxy": "",
		"one:abbc":                    "duplicate",
		"one:bac":                     "order",
		"one:abcxy two:yx":            "order",
		"one:abc two:ac":              "gap",
		"one:bc":                      "incomplete",
		"one:abcz":                    "never published",
		"one:abc scan:ac":             "lost",
		"one:abc scan:abcz":           "never written",
		"one:abc has:1 also:1":        "",
		"one:abc has:1 also:2":        "diverged",
	} {
		report := explore(t, simtest.Options{Plan: "\n"}, func(w *simtest.World) {
			stream, records, replicas := w.Ordered("the stream", "one"), w.Durable("the records"), w.Converge("the replicas")
			w.Go("app", func(_ context.Context, p *simtest.Process) error {
				for _, id := range strings.Split("xyabc", "") {
					answer := func() error { return map[bool]error{true: errFailed}[id > "c"] }
					_, _ = stream.Publish(p, id, answer), records.Write(p, id, answer)
				}
				for step := range strings.FieldsSeq(history) {
					switch who, ids, _ := strings.Cut(step, ":"); who {
					case "scan":
						_ = records.Scan(p, func() ([]string, error) { return strings.Split(ids, ""), nil })
					case "has", "also":
						replicas.Has(p, who, ids)
					default:
						for _, id := range ids {
							stream.Received(p, who, string(id))
						}
					}
				}
				return nil
			})
		})
		if got := strings.Join(subjects(report), ","); got != want {
			t.Errorf("%s: got %q, want %q", history, got, want)
		}
	}
}

// The store never opens again after a crash, so no check of its workload runs.
func TestAProcessThatNeverStartsAgainIsNoPass(t *testing.T) {
	world := func(work func(context.Context, *simtest.Process) error) func(*simtest.World) {
		return func(w *simtest.World) {
			w.Serve("disk", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
			w.Never("something wrong")
			w.Go("store", func(ctx context.Context, p *simtest.Process) error {
				if p.Life() > 1 {
					return errors.New("the lock file exists")
				}
				return work(ctx, p)
			})
		}
	}
	put := func(context.Context, *simtest.Draw) error { post("disk/"); return nil }

	report := explore(t, simtest.Options{}, world(func(ctx context.Context, p *simtest.Process) error {
		return p.Run(ctx, simtest.Workload{Ops: map[string]simtest.Op{"put": put}})
	}))
	if len(report.Failures) == 0 || report.Failures[0].Violation.Property != "every program recovers" {
		t.Errorf("with a workload: %v, %v", report.Status, report.Failures)
	}

	report = explore(t, simtest.Options{}, world(func(ctx context.Context, _ *simtest.Process) error { return put(ctx, nil) }))
	if reasons := strings.Join(report.Reasons, "\n"); report.Status != simtest.PassedInPart || !strings.Contains(reasons, "the lock file exists") {
		t.Errorf("without a workload: %v: %s", report.Status, reasons)
	}
}
