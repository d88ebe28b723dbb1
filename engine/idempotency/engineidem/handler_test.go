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

// leaveCrashedClaim leaves a claim on the event with no running owner.
func leaveCrashedClaim(t *testing.T, store claims.Store) {
	t.Helper()
	key := once.Event{Group: delivered.ConsumerGroup, Topic: delivered.Topic, ID: delivered.ID}.Key()
	request := claims.ClaimRequest{Token: claims.Token{1}, Lease: 30 * time.Second, TTL: time.Hour}
	if found, err := store.Claim(t.Context(), key, request); err != nil || found.State != claims.Claimed {
		t.Fatal(found, err)
	}
}

// counting returns a guarded handler that counts its calls and returns err.
func counting(g *idempotency.Guard, calls *int, err error) engine.Handler[string] {
	return engineidem.Handler(g, func(context.Context, engine.Event[string]) error {
		*calls++
		return err
	})
}

func TestAttemptWaitsForInFlightClaim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Memory{}
		leaveCrashedClaim(t, store)
		g, calls, start := open(t, idempotency.Config{Store: store, DisableSweeper: true}), 0, time.Now()
		if err := counting(g, &calls, nil)(t.Context(), delivered); err != nil || calls != 1 {
			t.Errorf("%d calls, %v", calls, err)
		}
		if waited := time.Since(start); waited != 30*time.Second {
			t.Errorf("it waited for %v; the lease lasts 30s", waited)
		}
	})
}

func TestAttemptWaitsOutOutageAndReportsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// Tries 1, 2, 4, … are reported.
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

func TestAttemptStopsWaitingOnCancelOrShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &idemtest.Memory{}
		leaveCrashedClaim(t, store)
		g, calls := open(t, idempotency.Config{Store: store, DisableSweeper: true}), 0
		ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
		defer cancel()
		start := time.Now()
		if err := counting(g, &calls, nil)(ctx, delivered); !errors.Is(err, idempotency.ErrInFlight) ||
			time.Since(start) != 2500*time.Millisecond {
			t.Errorf("after %v: %v", time.Since(start), err)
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

// newerVersionStore has only records of an unknown version.
type newerVersionStore struct{ claims.Store }

func (newerVersionStore) Claim(_ context.Context, key claims.Key, _ claims.ClaimRequest) (claims.ClaimResult, error) {
	return claims.ClaimResult{}, &idempotency.VersionError{Key: key, Version: "9"}
}

func TestAttemptDoesNotWaitOnVersionError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, calls := open(t, idempotency.Config{Store: newerVersionStore{}, DisableSweeper: true}), 0
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		start, version := time.Now(), (*idempotency.VersionError)(nil)
		if err := counting(g, &calls, nil)(ctx, delivered); !errors.As(err, &version) || calls != 0 || time.Since(start) != 0 {
			t.Errorf("after %v: %v, %d calls", time.Since(start), err, calls)
		}
	})
}

// A handler's error ends the attempt, even if it looks like one of the guard's.
func TestHandlerErrorIsNotRetriedWithinAttempt(t *testing.T) {
	for _, failure := range []error{&idempotency.InFlightError{RetryAfter: time.Second}, idempotency.ErrUnavailable} {
		synctest.Test(t, func(t *testing.T) {
			g, calls := open(t, idempotency.Config{}), 0
			if err := counting(g, &calls, failure)(t.Context(), delivered); err != failure || calls != 1 {
				t.Errorf("%d calls, %v", calls, err)
			}
		})
	}
}

func TestHandlerRunsOncePerEventTopicAndGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, effects, fail := open(t, idempotency.Config{}), 0, true
		handler := engineidem.Handler(g, func(ctx context.Context, e engine.Event[string]) error {
			if _, held := idempotency.ClaimFromContext(ctx); !held {
				t.Error("the handler has no claim in its context")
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
			{ID: "E1", Topic: "orders", ConsumerGroup: "mail"}, {ID: "E1", Topic: "refunds", ConsumerGroup: "mail"},
			{ID: "E2", Topic: "refunds", ConsumerGroup: "mail"},
		} {
			if err := handler(t.Context(), other); err != nil || effects != i+2 {
				t.Errorf("%+v: %d effects, %v", other, effects, err)
			}
		}
	})
}

func TestNilArgumentsPanic(t *testing.T) {
	g := open(t, idempotency.Config{})
	for name, mount := range map[string]func(){
		"handler": func() { engineidem.Handler[string](g, nil) },
		"guard":   func() { engineidem.Handler(nil, func(context.Context, engine.Event[string]) error { return nil }) },
	} {
		func() {
			defer func() {
				configErr, _ := recover().(*idempotency.ConfigurationError)
				if configErr == nil || configErr.Field != name {
					t.Errorf("%s: %v", name, configErr)
				}
			}()
			mount()
		}()
	}
}

// coded is an error that a guard classifies as Application.
type coded struct{ error }

func (coded) GRPCStatus() *status.Status { return status.New(codes.NotFound, "not there yet") }

func TestHandlerRerunsAfterAnyErrorClass(t *testing.T) {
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
