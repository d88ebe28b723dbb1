package redisport_test

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
)

// cannedPort is a port with a fixed reply.
type cannedPort struct {
	reply []redisport.Reply
	err   error
}

func (a cannedPort) Run(context.Context, ...redisport.Call) ([]redisport.Reply, error) {
	return a.reply, a.err
}
func (a cannedPort) Scan(context.Context, redisport.Scan) (redisport.Page, error) {
	return redisport.Page{Keys: []string{"idem:svc:k"}}, a.err
}
func (a cannedPort) Check(context.Context) error { return a.err }

// steps are the store's calls, each with a valid reply and the indexes of its numeric parts.
var steps = map[string]struct {
	reply   redisport.Reply
	numbers []int
	call    func(context.Context, *redisport.Store) error
}{
	"claim":  {redisport.Reply{"claimed", "7", "0", "", "", ""}, []int{1, 2}, claim},
	"replay": {redisport.Reply{"replay", "0", "0", "c1:1", "1", "result"}, []int{1, 2, 4}, claim},
	"extend": {redisport.Reply{"held"}, nil, func(ctx context.Context, s *redisport.Store) error {
		return s.Extend(ctx, claims.Claim{}, 1)
	}},
	"complete": {redisport.Reply{"held"}, nil, func(ctx context.Context, s *redisport.Store) error {
		return s.Complete(ctx, claims.Claim{}, "", claims.Result{}, 1)
	}},
	"release": {redisport.Reply{"held"}, nil, func(ctx context.Context, s *redisport.Store) error {
		return s.Release(ctx, claims.Claim{})
	}},
	"tombstone": {redisport.Reply{"in flight", "7"}, []int{1}, func(ctx context.Context, s *redisport.Store) error {
		_, err := s.Tombstone(ctx, "k", 1)
		return err
	}},
	"turn": {redisport.Reply{"held", "7", "7", ""}, []int{1, 2}, func(ctx context.Context, s *redisport.Store) error {
		_, err := s.SweepTurn(ctx, claims.SweepRequest{})
		return err
	}},
}

func claim(ctx context.Context, s *redisport.Store) error {
	_, err := s.Claim(ctx, "k", claims.ClaimRequest{})
	return err
}

func TestEveryReplyFieldIsParsed(t *testing.T) {
	for _, c := range []struct {
		reply redisport.Reply
		want  claims.ClaimResult
	}{
		{redisport.Reply{"takeover", "12", "0", "", "", ""}, claims.ClaimResult{State: claims.Takeover, Fence: 12}},
		{
			redisport.Reply{"in flight", "0", "1500", "c1:1", "", ""},
			claims.ClaimResult{State: claims.InFlight, LeaseLeft: 1500 * time.Millisecond, Fingerprint: "c1:1"},
		},
		{redisport.Reply{"replay", "0", "0", "c1:1", "10", "x"}, claims.ClaimResult{
			State: claims.Replay, Fingerprint: "c1:1", Result: claims.Result{Kind: 10, Payload: []byte("x")},
		}},
	} {
		store, err := redisport.NewStore(cannedPort{reply: []redisport.Reply{c.reply}}, "svc")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := store.Claim(t.Context(), "k", claims.ClaimRequest{}); err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%q is read as %+v, %v; want %+v", c.reply, got, err, c.want)
		}
	}
}

// Each valid reply is corrupted in several ways.
func TestMalformedRepliesAreErrors(t *testing.T) {
	for name, step := range steps {
		call := func(port cannedPort) error {
			store, err := redisport.NewStore(port, "svc")
			if err != nil {
				t.Fatal(err)
			}
			return step.call(t.Context(), store)
		}
		if err := call(cannedPort{reply: []redisport.Reply{step.reply}}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		errDown := errors.New("away")
		if err := call(cannedPort{err: errDown}); !errors.Is(err, errDown) {
			t.Errorf("%s: %v, and the server is away", name, err)
		}
		malformed := []redisport.Reply{{}, append(slices.Clone(step.reply), "more"), {"never heard of"}}
		for _, n := range step.numbers {
			for _, number := range []string{"many", "18446744073709551616"} {
				reply := slices.Clone(step.reply)
				reply[n] = number
				malformed = append(malformed, reply)
			}
		}
		for _, reply := range malformed {
			if err := call(cannedPort{reply: []redisport.Reply{reply}}); err == nil {
				t.Errorf("%s: %q is taken for an answer", name, reply)
			}
		}
	}
}
