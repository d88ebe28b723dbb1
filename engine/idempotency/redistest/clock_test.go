package redistest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redisport/goredis"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redistest"
	"github.com/fencepost-sim/fencepost/internal/enginetest/redissim"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
)

// After the server's clock jumps back an hour, a crashed owner's key is free one lease after the
// next request, not in an hour. This covers both the scripts and the model.
func TestBackwardClockJumpBlocksForAtMostOneLease(t *testing.T) {
	for name, open := range map[string]func(t *testing.T) (port redisport.Port, jump func(time.Duration)){
		"scripts": func(t *testing.T) (redisport.Port, func(time.Duration)) {
			client := redistest.NewMemory()
			t.Cleanup(func() { _ = client.Close() })
			port, err := goredis.New(client, goredis.Options{})
			if err != nil {
				t.Fatal(err)
			}
			return port, func(by time.Duration) { client.Server.SetTime(time.Now().Add(by)) }
		},
		"model": func(*testing.T) (redisport.Port, func(time.Duration)) {
			server, at := redissim.New(redissim.Options{}), time.Duration(0)
			return &redissim.Client{Server: server, Now: time.Now}, func(by time.Duration) { server.JumpClock(by - at); at = by }
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const lease = 30 * time.Second
				port, jump := open(t)
				store, err := redisport.NewStore(port, "svc")
				if err != nil {
					t.Fatal(err)
				}
				claimed := func(key claims.Key, token byte) claims.ClaimResult {
					found, err := store.Claim(t.Context(), key, claims.ClaimRequest{
						Token: claims.Token{token}, Lease: lease, TTL: 24 * time.Hour,
					})
					if err != nil {
						t.Fatal(err)
					}
					return found
				}
				claim := func(token byte) claims.ClaimResult { return claimed("req:1", token) }
				tombstone := func() claims.TombstoneResult {
					closed, err := store.Tombstone(t.Context(), "req:2", time.Hour)
					if err != nil {
						t.Fatal(err)
					}
					return closed
				}
				acquire := func(token byte) redisport.LeaseState {
					state, err := redisport.LeaseStep{
						Verb: redisport.Acquire, Key: "job", Token: claims.Token{token}, TTL: lease,
					}.Run(t.Context(), port)
					if err != nil {
						t.Fatal(err)
					}
					return state
				}
				jump(0)
				claimed("req:2", 1)
				if found := claim(1); found.State != claims.Claimed || !acquire(1).Held {
					t.Fatalf("at first: %+v", found)
				}
				jump(-time.Hour)
				if found := claim(2); found.State != claims.InFlight || found.LeaseLeft != lease {
					t.Errorf("after the jump the key is %v for %v", found.State, found.LeaseLeft)
				}
				if state := acquire(2); state.Held || state.Left != lease {
					t.Errorf("after the jump the job's lease is held for %v", state.Left)
				}
				if closed := tombstone(); !closed.Held || closed.LeaseLeft != lease {
					t.Errorf("after the jump a key to close: %+v", closed)
				}
				jump(-time.Hour + lease)
				if closed := tombstone(); closed.Held || !closed.Ran {
					t.Errorf("a lease later a key to close: %+v", closed)
				}
				if found := claim(2); found.State != claims.Takeover {
					t.Errorf("a lease later the key is %v for %v", found.State, found.LeaseLeft)
				}
				if state := acquire(2); !state.Held {
					t.Errorf("a lease later the job's lease is held for %v", state.Left)
				}
			})
		})
	}
}
