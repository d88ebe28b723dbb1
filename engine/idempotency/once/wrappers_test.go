package once_test

import (
	"context"
	"errors"
	"io"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
)

func TestConsumerWorkerRunsOncePerGroupTopicAndEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, runs := open(t, idempotency.Config{}), 0
		work := func(context.Context) error { runs++; return nil }
		events := []once.Event{
			{Group: "g", Topic: "t", ID: "1"}, {Group: "g", Topic: "t", ID: "2"}, {Group: "g", Topic: "u", ID: "1"},
			{Group: "h", Topic: "t", ID: "1"},
		}
		for round := range 2 {
			for _, e := range events {
				if outcome, err := once.ConsumerWorker(t.Context(), g, e, work); err != nil || outcome.Replayed != (round == 1) {
					t.Errorf("%+v: %+v, %v", e, outcome, err)
				}
			}
		}
		if runs != len(events) {
			t.Errorf("%d runs", runs)
		}
		for _, e := range []once.Event{
			{Group: "", Topic: "t", ID: "1"}, {Group: "g", Topic: "", ID: "1"}, {Group: "g", Topic: "t", ID: ""},
		} {
			if _, err := once.ConsumerWorker(t.Context(), g, e, work); !errors.Is(err, idempotency.ErrConfiguration) {
				t.Errorf("%+v: %v", e, err)
			}
		}
	})
}

func TestWebhookRunsOncePerProviderAndDelivery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, runs := open(t, idempotency.Config{}), 0
		work := func(context.Context) error { runs++; return nil }
		for _, d := range []once.Delivery{{Provider: "a", ID: "1"}, {Provider: "a", ID: "1"}, {Provider: "b", ID: "1"}} {
			if _, err := once.Webhook(t.Context(), g, d, work); err != nil {
				t.Error(err)
			}
		}
		if runs != 2 {
			t.Errorf("%d runs", runs)
		}
		if _, err := once.Webhook(t.Context(), g, once.Delivery{Provider: "a"}, work); !errors.Is(err, idempotency.ErrConfiguration) {
			t.Errorf("got %v", err)
		}
	})
}

func TestReplayedWebhookRejectionCanBeAcknowledged(t *testing.T) {
	for id, rejection := range map[string]error{
		"its own":           status.Error(codes.InvalidArgument, "bad"),
		"of a guard within": &once.ReplayedRejection{Code: codes.InvalidArgument, Message: "bad"},
	} {
		g := open(t, idempotency.Config{})
		for round, acknowledge := range []bool{true, false, true} {
			d := once.Delivery{Provider: "a", ID: id, AcknowledgeRejections: acknowledge}
			_, err := once.Webhook(t.Context(), g, d, func(context.Context) error { return rejection })
			if wantError := round == 0 || !acknowledge; (err != nil) != wantError {
				t.Errorf("%s, round %d: %v", id, round, err)
			}
		}
	}
}

// unreadable is a store that corrupts every result.
type unreadable struct {
	*idemtest.Memory
	kind claims.ResultKind
}

func (u unreadable) Complete(
	ctx context.Context, claim claims.Claim, fingerprint claims.Fingerprint, _ claims.Result, ttl time.Duration,
) error {
	return u.Memory.Complete(ctx, claim, fingerprint, claims.Result{Kind: u.kind, Payload: []byte("?")}, ttl)
}

func TestUnreadableResultIsNotAcknowledged(t *testing.T) {
	for _, kind := range []claims.ResultKind{claims.Success, claims.Rejection, 99} {
		synctest.Test(t, func(t *testing.T) {
			g, runs := open(t, idempotency.Config{Store: unreadable{&idemtest.Memory{}, kind}}), 0
			d := once.Delivery{Provider: "a", ID: "1", AcknowledgeRejections: true}
			for round := range 2 {
				_, _, err := do(t, g, counted(&runs))
				if unread := errors.Is(err, idempotency.ErrResultNotStored); unread != (round == 1) || runs != 1 {
					t.Errorf("kind %d, round %d: %v, %d runs", kind, round, err, runs)
				}
				_, err = once.Webhook(t.Context(), g, d, func(context.Context) error { return nil })
				if acknowledged := err == nil; kind != claims.Success && acknowledged != (round == 0) {
					t.Errorf("webhook, round %d: %v", round, err)
				}
			}
		})
	}
}

func sagaStep(t *testing.T, g *idempotency.Guard, phase once.Phase, runs *int) (int, once.Outcome, error) {
	t.Helper()
	return once.SagaStep(t.Context(), g, once.Step{Saga: "s", Step: "pay", Phase: phase}, once.JSON[int](), counted(runs))
}

func TestSagaStepRunsEachPhaseOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, actions, compensations := open(t, idempotency.Config{}), 0, 0
		for range 2 {
			if value, _, err := sagaStep(t, g, once.Action, &actions); err != nil || value != 1 {
				t.Errorf("action: %d, %v", value, err)
			}
		}
		for range 2 {
			if value, _, err := sagaStep(t, g, once.Compensate, &compensations); err != nil || value != 1 {
				t.Errorf("compensation: %d, %v", value, err)
			}
		}
		if _, _, err := sagaStep(t, g, once.Action, &actions); !errors.Is(err, idempotency.ErrCompensated) {
			t.Errorf("an action after its compensation: %v", err)
		}
		if actions != 1 || compensations != 1 {
			t.Errorf("%d actions, %d compensations", actions, compensations)
		}
	})
}

func TestEarlyCompensationFailsAndBlocksAction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, actions, compensations := open(t, idempotency.Config{}), 0, 0
		for range 2 {
			if value, outcome, err := sagaStep(t, g, once.Compensate, &compensations); !errors.Is(err, idempotency.ErrActionUnknown) {
				t.Errorf("compensation: %d, %+v, %v", value, outcome, err)
			}
		}
		time.Sleep(23 * time.Hour)
		if _, _, err := sagaStep(t, g, once.Action, &actions); !errors.Is(err, idempotency.ErrCompensated) || actions+compensations != 0 {
			t.Errorf("late action: %v; %d actions, %d compensations", err, actions, compensations)
		}
	})
}

func TestCompensationWaitsForRunningAction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, runs := &idemtest.Memory{}, 0
		g := open(t, idempotency.Config{Store: store})
		step := once.Step{Saga: "s", Step: "pay", Phase: once.Action}
		_, err := store.Claim(t.Context(), step.Key(), claims.ClaimRequest{Token: claims.Token{1}, Lease: time.Minute, TTL: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := sagaStep(t, g, once.Compensate, &runs); !errors.Is(err, idempotency.ErrInFlight) || runs != 0 {
			t.Errorf("beside a running action: %v, %d runs", err, runs)
		}
		time.Sleep(time.Minute)
		if _, _, err := sagaStep(t, g, once.Compensate, &runs); err != nil || runs != 1 {
			t.Errorf("after a dead action: %v, %d runs", err, runs)
		}
	})
}

// panickingCodec ends an execution after its effect and before its outcome is stored, so its claim
// expires.
type panickingCodec struct{ once.Codec[int] }

func (panickingCodec) Encode(int) ([]byte, error) { panic("and here it ended") }

// Each action's claim is released or expires, and a sweep runs before the compensation.
func TestCompensationRunsAfterFailedAction(t *testing.T) {
	for name, attempt := range map[string]func(ctx context.Context) (int, error){
		"its owner died":          func(context.Context) (int, error) { return 0, nil },
		"it exited":               func(context.Context) (int, error) { runtime.Goexit(); return 0, nil },
		"it panicked":             func(context.Context) (int, error) { panic("paid, and then this") },
		"its connection was lost": func(context.Context) (int, error) { return 0, io.ErrUnexpectedEOF },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g, runs, ended := open(t, idempotency.Config{}), 0, make(chan any)
				go func() {
					defer func() { ended <- recover() }()
					step := once.Step{Saga: "s", Step: "pay", Phase: once.Action}
					_, _, _ = once.SagaStep(t.Context(), g, step, panickingCodec{}, attempt)
				}()
				<-ended
				time.Sleep(time.Minute)
				if err := g.Sweep(t.Context()); err != nil {
					t.Fatal(err)
				}
				if value, outcome, err := sagaStep(t, g, once.Compensate, &runs); err != nil || value != 1 ||
					runs != 1 || outcome.Replayed {
					t.Errorf("compensation: %d, %+v, %v; %d runs", value, outcome, err, runs)
				}
			})
		})
	}
}

func TestCompensationFailsWhenTombstoneFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, runs := &idemtest.Failing{
			Store:  &idemtest.Memory{},
			Always: map[idemtest.Step]idemtest.Failure{idemtest.StepTombstone: idemtest.LoseRequest},
		}, 0
		g := open(t, idempotency.Config{Store: store})
		if _, _, err := sagaStep(t, g, once.Action, new(int)); err != nil {
			t.Fatal(err)
		}
		if _, _, err := sagaStep(t, g, once.Compensate, &runs); !errors.Is(err, idempotency.ErrUnavailable) || runs != 0 {
			t.Errorf("%v, %d runs", err, runs)
		}
		store.Recover()
		if _, _, err := sagaStep(t, g, once.Compensate, &runs); err != nil || runs != 1 {
			t.Errorf("when the store is back: %v, %d runs", err, runs)
		}
	})
}

func TestInvalidSagaStepsAreRejected(t *testing.T) {
	g := open(t, idempotency.Config{DisableSweeper: true})
	for _, step := range []once.Step{
		{Saga: "", Step: "a", Phase: once.Action}, {Saga: "s", Step: "", Phase: once.Action},
		{Saga: "s", Step: "a", Phase: "undo"},
	} {
		_, _, err := once.SagaStep(t.Context(), g, step, once.JSON[int](), counted(new(int)))
		if !errors.Is(err, idempotency.ErrConfiguration) {
			t.Errorf("%+v: %v", step, err)
		}
	}
}

func TestSagaActionIgnoresFailOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, runs := &idemtest.Failing{
			Store:  &idemtest.Memory{},
			Always: map[idemtest.Step]idemtest.Failure{idemtest.StepClaim: idemtest.LoseRequest},
		}, 0
		g := open(t, idempotency.Config{Store: store, FailOpen: true})
		if _, _, err := sagaStep(t, g, once.Action, &runs); !errors.Is(err, idempotency.ErrUnavailable) || runs != 0 {
			t.Errorf("%v, %d runs", err, runs)
		}
	})
}

// partialCodec fails after producing decodable output.
type partialCodec struct{ once.Codec[int] }

func (partialCodec) Encode(int) ([]byte, error) { return []byte("4"), errors.New("the disk is full") }

func TestPartlyEncodedResultIsNotReplayed(t *testing.T) {
	g, runs := open(t, idempotency.Config{}), 41
	codec := partialCodec{once.JSON[int]()}
	value, outcome, err := once.Do(t.Context(), g, op, codec, counted(&runs))
	if value != 42 || outcome.StoreError == nil || err != nil {
		t.Errorf("the first call got %d, %+v, %v", value, outcome, err)
	}
	if value, _, err := once.Do(t.Context(), g, op, codec, counted(&runs)); !errors.Is(err, idempotency.ErrResultNotStored) || runs != 42 {
		t.Errorf("the second call got %d, %v; %d runs", value, err, runs-41)
	}
}

// After a rollback, stored results can have fields that the code does not know.
func TestJSONCodecIgnoresUnknownFields(t *testing.T) {
	type receipt struct{ Number int }
	if got, err := once.JSON[receipt]().Decode([]byte(`{"Number":7,"Currency":"EUR"}`)); err != nil || got.Number != 7 {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestASecondConsumerWorkerOfOneAttemptFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, e := open(t, idempotency.Config{}), once.Event{Group: "g", Topic: "t", ID: "1"}
		work := func(context.Context) error { return nil }
		for delivery := range 2 {
			ctx := attempt.With[int](t.Context(), nil)
			if outcome, err := once.ConsumerWorker(ctx, g, e, work); err != nil || outcome.Replayed != (delivery == 1) {
				t.Errorf("the first step: %+v, %v", outcome, err)
			}
			if _, err := once.ConsumerWorker(ctx, g, e, work); err == nil || !strings.Contains(err.Error(), "has the same key") {
				t.Errorf("the second step returns %v", err)
			}
		}
	})
}
