package simtest_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// lock takes a lease of 30 s on a document, and works for 10 s.
func lock(fenced bool) func(w *simtest.World) {
	return func(w *simtest.World) {
		holders := w.AtMostOne("at most one holds the lock")
		for _, name := range []string{"a", "b"} {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				locks := simmongo.Database(p).Collection("locks")
				for {
					now := time.Now()
					free := bson.M{"_id": "lock", "until": bson.M{"$lt": now}}
					take := bson.M{"$set": bson.M{"owner": name, "until": now.Add(30 * time.Second)}}
					_, err := locks.UpdateOne(ctx, free, take, options.UpdateOne().SetUpsert(true))
					if mongo.IsDuplicateKeyError(err) {
						time.Sleep(time.Second)
						continue
					}
					if err != nil {
						return err
					}
					// Start over if too little of the lease is left.
					if fenced && time.Since(now) > 15*time.Second {
						continue
					}
					holders.Enter(p)
					time.Sleep(10 * time.Second)
					holders.Leave(p)
					mine := bson.M{"_id": "lock"}
					if fenced {
						mine["owner"] = name
					}
					_, err = locks.DeleteOne(ctx, mine)
					return err
				}
			})
		}
	}
}

func TestUnfencedLockViolatesExclusion(t *testing.T) {
	began := time.Now()
	report, err := simtest.Explore(simtest.Options{}, lock(false))
	if err != nil || len(report.Failures) == 0 {
		t.Fatalf("%+v, %v", report, err)
	}
	t.Log(report.Runs, report.Stages, time.Since(began), report.Warning)
	smallest := report.Failures[0].Shrink()
	t.Log(simtest.Describe(smallest))
	if len(smallest.Outcome.Plan.Faults) != 1 {
		t.Error("the plan is not small")
	}
}

func TestFencedLockPasses(t *testing.T) {
	began := time.Now()
	report, err := simtest.Explore(simtest.Options{ClockSkew: simtest.NoSkew}, lock(true))
	if err != nil {
		t.Fatal(err)
	}
	t.Log(report.Runs, report.Stages, time.Since(began), report.Warning)
	for i := range report.Failures {
		t.Fatal(simtest.Describe(&report.Failures[i]))
	}
}

func TestVacuousWorldsAreRejected(t *testing.T) {
	hold := func(w *simtest.World) { w.Finally("all is well", func() error { return nil }) }
	for want, build := range map[string]func(*simtest.World){
		"there is no invariant": func(w *simtest.World) {
			w.Go("a", func(ctx context.Context, p *simtest.Process) error { return simmongo.Client(p).Ping(ctx, nil) })
		},
		"no process called": func(w *simtest.World) {
			hold(w)
			w.Go("a", func(context.Context, *simtest.Process) error { return nil })
		},
		"a keeps failing, even without faults; the last error, of a: no configuration": func(w *simtest.World) {
			hold(w)
			w.Go("a", func(ctx context.Context, p *simtest.Process) error {
				return errors.Join(simmongo.Client(p).Ping(ctx, nil), errors.New("no configuration"))
			})
		},
	} {
		report, err := simtest.Explore(simtest.Options{}, build)
		if !errors.Is(err, simtest.ErrNothingHappens) || !strings.Contains(err.Error(), want) {
			t.Errorf("want %s; got %v, %v", want, report, err)
		}
	}
}

// The process fails until a dependency is ready, which is not a crash loop.
func TestAProcessMayNeedSeveralStarts(t *testing.T) {
	for name, proceed := range map[string]func(ctx context.Context){
		"returns":  func(context.Context) {},
		"works on": func(ctx context.Context) { <-ctx.Done() },
	} {
		_, err := simtest.Explore(simtest.Options{Runs: simtest.NoRuns, Budget: time.Millisecond}, func(w *simtest.World) {
			w.Finally("all is well", func() error { return nil })
			w.Go("a", func(ctx context.Context, p *simtest.Process) error {
				if err := simmongo.Client(p).Ping(ctx, nil); err != nil || p.Life() < 5 {
					return errors.Join(err, errors.New("not ready"))
				}
				proceed(ctx)
				return nil
			})
		})
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestInvariantWithoutReportsIsRejected(t *testing.T) {
	for want, declare := range map[string]func(w *simtest.World) (report func(p *simtest.Process)){
		`no run called Did for "each mail is sent once"; call it where that is done`: func(w *simtest.World) func(*simtest.Process) {
			mails := w.AtMostOnce("each mail is sent once")
			return func(p *simtest.Process) { mails.Did(p, "mail 1") }
		},
		`no run called Did for "each job"`: func(w *simtest.World) func(*simtest.Process) {
			jobs := w.ExactlyOnce("each job")
			return func(p *simtest.Process) { jobs.Did(p, fmt.Sprint("job of life ", p.Life())) }
		},
		`no run called Enter for "one leads"`: func(w *simtest.World) func(*simtest.Process) {
			leaders := w.AtMostOne("one leads")
			return leaders.Enter
		},
		`no run called Saw for "numbers grow"`: func(w *simtest.World) func(*simtest.Process) {
			numbers := w.Growing("numbers grow")
			return func(p *simtest.Process) { numbers.Saw(p, int64(p.Life())) }
		},
		`no run called Add for "the sum is right"`: func(w *simtest.World) func(*simtest.Process) {
			sum := w.NoLostUpdate("the sum is right", func() int64 { return 0 })
			return func(p *simtest.Process) { _ = sum.Add(p, 0, func() error { return nil }) }
		},
		"": func(w *simtest.World) func(*simtest.Process) { // Never needs no report
			w.Never("a wrong answer")
			return func(*simtest.Process) {}
		},
	} {
		for _, reports := range []bool{false, true} {
			_, err := simtest.Explore(simtest.Options{Runs: simtest.NoRuns}, func(w *simtest.World) {
				report := declare(w)
				w.Go("a", func(ctx context.Context, p *simtest.Process) error {
					err := simmongo.Client(p).Ping(ctx, nil)
					if reports && p.Life() > 1 { // in some runs only
						report(p)
					}
					return err
				})
			})
			refused := errors.Is(err, simtest.ErrNothingHappens) && strings.Contains(err.Error(), want)
			if expected := want != "" && !reports; expected != refused || !expected && err != nil {
				t.Errorf("%q, reports: %t: got %v", want, reports, err)
			}
		}
	}
}

func TestUnreachableURIIsExplained(t *testing.T) {
	skipUnderRuntime(t)
	for name, connected := range map[string]func(p *simtest.Process) *options.ClientOptions{
		"":               func(p *simtest.Process) *options.ClientOptions { return options.Client().SetDialer(simmongo.Dialer()) },
		"simtest.Main(m": func(*simtest.Process) *options.ClientOptions { return options.Client().SetDialer(&net.Dialer{}) },
	} {
		report, err := simtest.Explore(simtest.Options{Runs: simtest.NoRuns}, func(w *simtest.World) {
			pinged := w.AtMostOnce("pinged once")
			w.Go("a", func(ctx context.Context, p *simtest.Process) error {
				client, err := mongo.Connect(connected(p).ApplyURI(simmongo.URI(p)))
				if err != nil {
					return err
				}
				defer client.Disconnect(context.Background())
				err = client.Ping(ctx, nil)
				if err == nil {
					pinged.Did(p, fmt.Sprint("in life ", p.Life()))
				}
				return err
			})
		})
		got := fmt.Sprint(err)
		if err == nil {
			got = report.Warning
		}
		if !strings.Contains(got, name) || name == "" && got != "" {
			t.Errorf("want %q, got %q", name, got)
		}
	}
}

func TestFinallyViolationTakesPrecedenceOverTimeout(t *testing.T) {
	report, err := simtest.Explore(simtest.Options{}, func(w *simtest.World) {
		w.Until(func() bool { return len(simmongo.Documents[struct{}](w, "orders")) == 4 })
		w.Finally("no order is lost", func() error { return errors.New("one is") })
		w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
			for n := range 3 {
				if _, err := simmongo.Database(p).Collection("orders").InsertOne(ctx, bson.M{"_id": n}); err != nil {
					return err
				}
			}
			return nil
		})
	})
	if err != nil || len(report.Failures) != 1 {
		t.Fatalf("%v, %+v", err, report)
	}
	if text := simtest.Describe(&report.Failures[0]); !strings.HasPrefix(text, "no order is lost, ") ||
		!strings.Contains(text, "● orders 1 is now {}") {
		t.Error(text)
	}
}
