package engineidem_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/engineidem"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
)

var delivered = engine.Event[string]{ID: "E1", Topic: "orders", ConsumerGroup: "billing", Attempt: 2}

// claimOfTheDead leaves a claim of the event behind, under which nobody works.
func claimOfTheDead(t *testing.T, store claims.Store) {
	t.Helper()
	key := once.Event{Group: delivered.ConsumerGroup, Topic: delivered.Topic, ID: delivered.ID}.Key()
	request := claims.ClaimRequest{Token: claims.Token{1}, Lease: 30 * time.Second, TTL: time.Hour}
	if found, err := store.Claim(t.Context(), key, request); err != nil || found.State != claims.Claimed {
		t.Fatal(found, err)
	}
}

// counting returns a guarded handler that counts its calls and returns the error.
func counting(g *idempotency.Guard, calls *int, err error) engine.Handler[string] {
	return engineidem.Handler(g, func(context.Context, engine.Event[string]) error {
		*calls++
		return err
	})
}

func TestC15AnAttemptThatFindsAnotherInFlightWaitsAndSpendsNoRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Memory{}
		claimOfTheDead(t, store)
		g, calls, began := open(t, idempotency.Config{Store: store, DisableSweeper: true}), 0, time.Now()
		if err := counting(g, &calls, nil)(t.Context(), delivered); err != nil || calls != 1 {
			t.Errorf("%d calls, %v", calls, err)
		}
		if waited := time.Since(began); waited != 30*time.Second {
			t.Errorf("it waited for %v; the lease lasts 30s", waited)
		}
	})
}

func TestC10AnAttemptThatCannotReachTheStoreWaitsAndReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// the first two are reported, then the fourth
		lost := []idemtest.Failure{idemtest.LoseRequest, idemtest.LoseReply, idemtest.LoseRequest}
		store := &idemtest.Failing{Store: &idemtest.Memory{}, Script: map[idemtest.Step][]idemtest.Failure{idemtest.StepClaim: lost}}
		calls, reported := 0, 0
		g := open(t, idempotency.Config{Store: store, DisableSweeper: true, OnError: func(err error) {
			if reported++; !errors.Is(err, idempotency.ErrUnavailable) {
				t.Errorf("reported: %v", err)
			}
		}})
		if err := counting(g, &calls, nil)(t.Context(), delivered); err != nil || calls != 1 || reported != 2 {
			t.Errorf("%d calls, %v, %d reports", calls, err, reported)
		}
	})
}

func TestAnAttemptWaitsNoLongerThanItsContextOrItsGuard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Memory{}
		claimOfTheDead(t, store)
		g, calls := open(t, idempotency.Config{Store: store, DisableSweeper: true}), 0
		ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
		defer cancel()
		began := time.Now()
		if err := counting(g, &calls, nil)(ctx, delivered); !errors.Is(err, idempotency.ErrInFlight) || time.Since(began) != 2500*time.Millisecond {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
		ended := make(chan error)
		go func() { ended <- counting(g, &calls, nil)(t.Context(), delivered) }()
		synctest.Wait()
		if err := g.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		if err := <-ended; !errors.Is(err, idempotency.ErrClosed) || calls != 0 {
			t.Errorf("after the shutdown: %v, %d calls", err, calls)
		}
	})
}

// newer is a store whose records are of another release.
type newer struct{ claims.Store }

func (newer) Claim(_ context.Context, key claims.Key, _ claims.ClaimRequest) (claims.ClaimResult, error) {
	return claims.ClaimResult{}, &idempotency.VersionError{Key: key, Version: "9"}
}

func TestAnAttemptDoesNotWaitForARecordThatItCannotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, calls := open(t, idempotency.Config{Store: newer{}, DisableSweeper: true}), 0
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		began, version := time.Now(), (*idempotency.VersionError)(nil)
		if err := counting(g, &calls, nil)(ctx, delivered); !errors.As(err, &version) || calls != 0 || time.Since(began) != 0 {
			t.Errorf("after %v: %v, %d calls", time.Since(began), err, calls)
		}
	})
}

// What a handler returns is its own, whatever it looks like: it is not called again within the
// attempt.
func TestAHandlerThatWasCalledIsNotWaitedFor(t *testing.T) {
	for _, failure := range []error{&idempotency.InFlightError{RetryAfter: time.Second}, idempotency.ErrUnavailable} {
		synctest.Test(t, func(t *testing.T) {
			g, calls := open(t, idempotency.Config{}), 0
			if err := counting(g, &calls, failure)(t.Context(), delivered); err != failure || calls != 1 {
				t.Errorf("%d calls, %v", calls, err)
			}
		})
	}
}

func TestAnEngineHandlerHasItsEffectOncePerEventTopicAndGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, effects, fail := open(t, idempotency.Config{}), 0, true
		handler := engineidem.Handler(g, func(ctx context.Context, e engine.Event[string]) error {
			if _, held := idempotency.ClaimFromContext(ctx); !held {
				t.Error("the handler would not be told that its claim is lost")
			}
			if fail {
				return errors.New("no connection")
			}
			effects++
			return nil
		})
		event := engine.Event[string]{ID: "E1", Topic: "orders", ConsumerGroup: "billing", Attempt: 1}
		if err := handler(t.Context(), event); err == nil {
			t.Error("a failed handler succeeded")
		}
		fail = false
		for event.Attempt = 2; event.Attempt < 5; event.Attempt++ {
			if err := handler(t.Context(), event); err != nil {
				t.Error(err)
			}
		}
		for i, other := range []engine.Event[string]{
			{ID: "E1", Topic: "orders", ConsumerGroup: "mail"}, {ID: "E1", Topic: "refunds", ConsumerGroup: "mail"}, {ID: "E2", Topic: "refunds", ConsumerGroup: "mail"},
		} {
			if err := handler(t.Context(), other); err != nil || effects != i+2 {
				t.Errorf("%+v: %d effects, %v", other, effects, err)
			}
		}
	})
}

func TestAHandlerThatIsNilIsRefusedWhereItIsMounted(t *testing.T) {
	g := open(t, idempotency.Config{})
	for name, mount := range map[string]func(){
		"handler": func() { engineidem.Handler[string](g, nil) },
		"guard":   func() { engineidem.Handler(nil, func(context.Context, engine.Event[string]) error { return nil }) },
	} {
		func() {
			defer func() {
				wrong, _ := recover().(*idempotency.ConfigurationError)
				if wrong == nil || wrong.Field != name {
					t.Errorf("%s: %v", name, wrong)
				}
			}()
			mount()
		}()
	}
}

// coded is an error by which a guard stores a refusal.
type coded struct{ error }

func (coded) GRPCStatus() *status.Status { return status.New(codes.NotFound, "not there yet") }

func TestAHandlerRunsAgainWhateverTheClassOfItsError(t *testing.T) {
	application, err := once.NewClassifier(once.WithDefaultClass(idempotency.Application))
	if err != nil {
		t.Fatal(err)
	}
	for _, config := range []idempotency.Config{{}, {Classifier: application}} {
		synctest.Test(t, func(t *testing.T) {
			g, calls := open(t, config), 0
			failure := fmt.Errorf("the order: %w", coded{errors.New("not there yet")})
			handler := counting(g, &calls, failure)
			for attempt := 1; attempt <= 2; attempt++ {
				if err := handler(t.Context(), delivered); err != failure || calls != attempt {
					t.Errorf("attempt %d: %v, %d calls", attempt, err, calls)
				}
			}
		})
	}
}
