package once_test

// With no option set, a function runs once, a step runs or fails, and a replay is the first result.

import (
	"context"
	"encoding/json"
	"errors"
	"math/big"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
)

func TestACallerThatHangsUpCausesNoSecondRun(t *testing.T) {
	g := open(t, idempotency.Config{})
	for name, call := range map[string]func(context.Context, func(context.Context) error) error{
		"webhook": func(ctx context.Context, function func(context.Context) error) error {
			_, err := once.Webhook(ctx, g, once.Delivery{Provider: "bank", ID: "1"}, function)
			return err
		},
		"saga": func(ctx context.Context, function func(context.Context) error) error {
			_, _, err := once.SagaStep(ctx, g, once.Step{Saga: "1", Step: "charge", Phase: once.Action}, once.JSON[int](),
				func(ctx context.Context) (int, error) { return 0, function(ctx) })
			return err
		},
	} {
		runs := 0
		for range 2 {
			ctx, hangUp := context.WithCancel(t.Context())
			err := call(ctx, func(ctx context.Context) error {
				runs++
				hangUp()
				return ctx.Err()
			})
			hangUp()
			if err != nil || runs != 1 {
				t.Errorf("%s: %d runs, %v", name, runs, err)
			}
		}
	}
}

func TestACompensationRunsOrFails(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		after  time.Duration
		policy once.UnknownPolicy
		paid   int
		err    error
	}{
		{3 * day, once.FailIfUnknown, 0, nil},
		{31 * day, once.FailIfUnknown, 4999, idempotency.ErrActionUnknown},
		{31 * day, once.RunIfUnknown, 0, nil},
		{31 * day, once.SkipIfUnknown, 4999, nil},
	} {
		now, paid := time.Now(), 0
		g := open(t, idempotency.Config{Store: &idemtest.Memory{Now: func() time.Time { return now }}})
		step := func(phase once.Phase, cents int) error {
			_, _, err := once.SagaStep(t.Context(), g, once.Step{Saga: "1", Step: "charge", Phase: phase, IfUnknown: c.policy}, once.JSON[int](),
				func(context.Context) (int, error) {
					paid += cents
					return cents, nil
				})
			return err
		}
		if err := step(once.Action, 4999); err != nil {
			t.Fatal(err)
		}
		now = now.Add(c.after)
		for range 2 {
			if err := step(once.Compensate, -4999); !errors.Is(err, c.err) || paid != c.paid {
				t.Errorf("%+v: %d is paid, with the error %v", c, paid, err)
			}
		}
	}
}

func TestACompensationThatHasRunIsReplayedThoughItsActionIsUnknown(t *testing.T) {
	g, runs := open(t, idempotency.Config{}), 0
	compensate := func(policy once.UnknownPolicy) (int, once.Outcome, error) {
		step := once.Step{Saga: "1", Step: "charge", Phase: once.Compensate, IfUnknown: policy}
		return once.SagaStep(t.Context(), g, step, once.JSON[int](), func(context.Context) (int, error) {
			runs++
			return 4999, nil
		})
	}
	if _, _, err := compensate(once.FailIfUnknown); !errors.Is(err, idempotency.ErrActionUnknown) {
		t.Fatal(err)
	}
	if _, _, err := compensate(once.RunIfUnknown); err != nil {
		t.Fatal(err)
	}
	if value, outcome, err := compensate(once.FailIfUnknown); value != 4999 || !outcome.Replayed || err != nil || runs != 1 {
		t.Errorf("%d, %+v, %v, after %d runs", value, outcome, err, runs)
	}
}

func TestAClaimIsHeldUntilTheCallersDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := open(t, idempotency.Config{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		_, outcome, err := once.Do(ctx, g, op, once.JSON[int](), func(ctx context.Context) (int, error) {
			time.Sleep(50 * time.Minute)
			return 1, context.Cause(ctx)
		})
		if err != nil || !outcome.Stored {
			t.Errorf("%+v, %v", outcome, err)
		}
	})
}

// replayOf returns the error of a value's replay, and what its first call has reported.
func replayOf[T any](t *testing.T, value T) (reported string, err error) {
	g := open(t, idempotency.Config{OnError: func(err error) { reported = err.Error() }})
	runs := 0
	function := func(context.Context) (T, error) {
		runs++
		return value, nil
	}
	_, _, firstErr := once.Do(t.Context(), g, op, once.JSON[T](), function)
	_, _, err = once.Do(t.Context(), g, op, once.JSON[T](), function)
	if firstErr != nil || runs != 1 {
		t.Errorf("%T: %d runs, %v", value, runs, firstErr)
	}
	return reported, err
}

func expectNoReplay[T any](t *testing.T, value T, why string) {
	t.Helper()
	if reported, err := replayOf(t, value); !errors.Is(err, idempotency.ErrResultNotStored) || !strings.Contains(reported, why) {
		t.Errorf("%T: the replay has the error %v, after the report %q", value, err, reported)
	}
}

type panicking struct{}

func (panicking) MarshalJSON() ([]byte, error) { panic("broken") }

func TestAResultThatWouldChangeIsNotStored(t *testing.T) {
	type receipt struct {
		Secret string `json:"-"`
		cents  int
	}
	expectNoReplay(t, []receipt{{}, {cents: 4999}}, "result[1].cents")
	expectNoReplay(t, &receipt{Secret: "x"}, "result.Secret")
	expectNoReplay(t, "\xff", "would differ")
	expectNoReplay(t, map[string]any{"cents": 4999}, "result[key].(int)")
	expectNoReplay(t, bson.D{{Key: "id", Value: largeID}}, "would differ")
	expectNoReplay(t, struct{ Err error }{errors.New("declined")}, "cannot read it back")
	expectNoReplay(t, panicking{}, "broken")
}

func TestAResultThatOnlyChangesItsRepresentationIsStored(t *testing.T) {
	_, err := replayOf(t, struct {
		At      time.Time
		ByDay   map[time.Time]int
		Amount  *big.Int
		Rate    *big.Rat
		Address netip.Addr
		Peer    net.IP
		Raw     json.RawMessage
		Lines   []int `json:",omitempty"`
		Hash    [2]byte
		private int
	}{
		time.Now(), map[time.Time]int{time.Now(): 1}, big.NewInt(0), big.NewRat(3, 1), netip.MustParseAddr("192.0.2.1"),
		net.IP{192, 0, 2, 1}, json.RawMessage(`{ "a": "<" }`), []int{}, [2]byte{1, 2}, 0,
	})
	if err != nil {
		t.Error(err)
	}
}
