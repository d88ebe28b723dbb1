package recipes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"testing"
	"time"
	_ "time/tzdata"

	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestThePageShowsThisCode(t *testing.T) {
	var source []byte
	for _, file := range []string{"recipes.go", "handler_test.go"} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		source = append(source, text...)
	}
	blocks := documented.Blocks(t, "../../docs/engine/recipes.md")
	for _, block := range blocks {
		block.ExpectIn(t, string(source))
	}
	if len(blocks) == 0 {
		t.Error("the page has no code")
	}
}

func TestAnOrderIsChargedOnceDespiteCrashes(t *testing.T) {
	simtest.Check(t, simtest.Options{Runs: simtest.NoRuns}, func(w *simtest.World) {
		charges := map[string]Order{}
		w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
			eng, err := simmongo.Engine(ctx, p, engine.Options{ConsumerGroup: "shop"})
			if err != nil {
				return err
			}
			err = errors.Join(place(ctx, eng, Order{Number: 1}), chargeOnce(ctx, eng, func(_ context.Context, key string, order Order) error {
				charges[key] = order
				return nil
			}))
			if err == nil {
				p.Wait(ctx)
			}
			return err
		})
		w.Finally("the order is charged once", func() error {
			if len(charges) != 1 {
				return fmt.Errorf("the charges are %v", charges)
			}
			return nil
		})
	})
}

// shop is one process in virtual time, which begins at midnight in UTC.
type shop struct {
	*testing.T
	ctx     context.Context
	process *sim.Process
	eng     *engine.Engine
	ops     *operate.Client
	calls   []string
}

func simulate(t *testing.T, story func(s *shop)) {
	isOver := false
	w, err := sim.New(sim.Config{Limit: 100 * time.Hour, Done: func(*sim.World) bool { return isOver }})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("shop", func(ctx context.Context, p *sim.Process) (err error) {
		s := &shop{T: t, ctx: ctx, process: p}
		// Rare polls keep the simulation of days short.
		s.eng, err = p.Open(ctx, engine.Options{ConsumerGroup: "shop", PollInterval: 10 * time.Minute, Logger: slog.New(slog.DiscardHandler)})
		s.check(err)
		s.ops, err = operate.New(operate.Options{Store: p.Store(), Host: p.Host()})
		s.check(err)
		story(s)
		isOver = true
		return nil
	})
	w.Run()
	if !isOver {
		t.Error("the story has not reached its end")
	}
}

func (s *shop) check(err error) {
	s.Helper()
	if err != nil {
		s.Error(err)
	}
}

func (s *shop) wait(span time.Duration) { s.check(s.process.Sleep(s.ctx, span)) }

// note records a call with its virtual time.
func (s *shop) note(what any) {
	s.calls = append(s.calls, fmt.Sprint(what, " at ", s.process.World().Now().Truncate(time.Minute)))
}

func (s *shop) wantCalls(want ...string) {
	s.Helper()
	slices.Sort(s.calls)
	if !slices.Equal(s.calls, want) {
		s.Errorf("got the calls %q, want %q", s.calls, want)
	}
}

func noting[T any](s *shop) engine.Handler[T] {
	return func(_ context.Context, e engine.Event[T]) error {
		s.note(e.Data)
		return nil
	}
}

func TestAChangedTypeReadsOlderEvents(t *testing.T) {
	simulate(t, func(s *shop) {
		type older struct{ Cents int32 }
		_, err := engine.NewTopic[older]("refund").Publish(s.ctx, s.eng, older{500})
		s.check(err)
		_, err = engine.NewTopic[Refund]("refund").Subscribe(s.ctx, s.eng, engine.SubscribeOptions{}, noting[Refund](s))
		s.check(err)
		s.wait(time.Minute)
		s.wantCalls("{500 } at 0s")
	})
}

func TestAHigherVersionChangesTheRetries(t *testing.T) {
	simulate(t, func(s *shop) {
		old, err := orders.Subscribe(s.ctx, s.eng, engine.SubscribeOptions{}, noting[Order](s))
		s.check(err)
		old.Unsubscribe()
		s.check(retryBriefly(s.ctx, s.eng, func(ctx context.Context, e engine.Event[Order]) error {
			s.calls = append(s.calls, fmt.Sprint("attempt ", e.Attempt))
			return sim.Sleep(ctx, time.Minute)
		}))
		s.check(place(s.ctx, s.eng, Order{Number: 1}))
		s.wait(5 * time.Minute)
		s.wantCalls("attempt 1", "attempt 2")
		s.wait(5 * time.Hour)
		s.wantCalls("attempt 1", "attempt 2", "attempt 3")
	})
}

func TestAJobRunsLaterAndEveryNight(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	simulate(t, func(s *shop) {
		id, err := remindLater(s.ctx, s.eng, Order{1, "ada"}, noting[Order](s))
		s.check(errors.Join(err, reportNightly(s.ctx, s.eng, berlin)))
		_, err = reports.Subscribe(s.ctx, s.eng, engine.SubscribeOptions{}, noting[time.Time](s))
		s.check(err)
		s.wait(49 * time.Hour)
		s.wantCalls("2026-01-01 02:00:00 +0000 UTC at 2h0m0s", "2026-01-02 02:00:00 +0000 UTC at 26h0m0s", "{1 ada} at 48h0m0s")
		if err := cancel(s.ctx, s.ops, id); !errors.Is(err, errTooLate) {
			s.Errorf("cancelling it afterwards: got %v", err)
		}
	})
}

func TestACancelledJobDoesNotRun(t *testing.T) {
	simulate(t, func(s *shop) {
		id, err := remindLater(s.ctx, s.eng, Order{1, "ada"}, noting[Order](s))
		s.check(errors.Join(err, cancel(s.ctx, s.ops, id), cancel(s.ctx, s.ops, id)))
		s.wait(49 * time.Hour)
		s.wantCalls()
	})
}

func TestOnlyTheLimitedCustomerWaits(t *testing.T) {
	simulate(t, func(s *shop) {
		isLimited := true
		s.check(limitByCustomer(s.ctx, s.eng, func(ctx context.Context, _ string, order Order) error {
			if order.Customer == "ada" && isLimited {
				isLimited = false
				return &rateLimitError{5 * time.Minute}
			}
			s.note(order)
			return sim.Sleep(ctx, time.Minute)
		}))
		for number, customer := range []string{"ada", "ada", "bob", "bob"} {
			s.check(placeForCustomer(s.ctx, s.eng, Order{number, customer}))
		}
		s.wait(time.Hour)
		s.wantCalls("{0 ada} at 5m0s", "{1 ada} at 6m0s", "{2 bob} at 0s", "{3 bob} at 1m0s")
	})
}

func TestSlowJobsLeaveWorkersToQuickOnes(t *testing.T) {
	simulate(t, func(s *shop) {
		s.check(exportSlowly(s.ctx, s.eng, func(ctx context.Context, _ engine.Event[Order]) error {
			s.note("export")
			return sim.Sleep(ctx, 40*time.Minute)
		}))
		_, err := orders.Subscribe(s.ctx, s.eng, engine.SubscribeOptions{}, noting[Order](s))
		s.check(err)
		_, err = exports.PublishAll(s.ctx, s.eng, make([]engine.Message[Order], 3))
		s.check(err)
		s.wait(5 * time.Minute)
		s.check(errors.Join(place(s.ctx, s.eng, Order{1, "ada"}), s.eng.Health(s.ctx)))
		s.wait(2 * time.Hour)
		s.wantCalls("export at 0s", "export at 0s", "export at 40m0s", "{1 ada} at 5m0s")
	})
}

func TestALastFailureIsReportedOnce(t *testing.T) {
	simulate(t, func(s *shop) {
		_, err := orders.Subscribe(s.ctx, s.eng, engine.SubscribeOptions{Unordered: true, MaxRetries: 2},
			func(_ context.Context, e engine.Event[Order]) error {
				return fmt.Errorf("declined in attempt %d", e.Attempt)
			})
		s.check(errors.Join(err, place(s.ctx, s.eng, Order{Number: 1})))
		for range 3 {
			s.check(reportFailures(s.ctx, s.ops, func(_, message string) error {
				s.note(message)
				return nil
			}))
			s.wait(time.Minute)
		}
		s.wantCalls("declined in attempt 3 at 1m0s")
	})
}
