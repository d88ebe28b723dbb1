package idemtest

import (
	"encoding/binary"
	"errors"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
)

// Subject is a store under test.
type Subject struct {
	Store claims.Store
	// Pass returns once the store's clock has advanced by at least the duration.
	Pass func(time.Duration)
	// Foreign adds count unrelated keys to the store's database. It is nil if that is not shared.
	Foreign func(count int)
}

// Contract tests the store behavior that a guard relies on. Each test calls open for an empty
// store.
//
// The suite runs on [Memory], on the Redis model and on a real Redis. A test that the real server
// fails is wrong; one that only a model fails shows a bug in the model.
func Contract(t *testing.T, open func(t *testing.T) Subject) {
	for _, group := range []struct {
		name  string
		tests []contractTest
	}{
		{"claiming", claiming}, {"extending", extending}, {"completing", completing}, {"releasing", releasing},
		{"tombstones", tombstones}, {"sweeping", sweeping}, {"random steps", randomSteps},
	} {
		t.Run(group.name, func(t *testing.T) {
			for _, test := range group.tests {
				t.Run(test.name, func(t *testing.T) { test.check(&fixture{T: t, Subject: open(t)}) })
			}
		})
	}
}

type contractTest struct {
	name  string
	check func(f *fixture)
}

type fixture struct {
	*testing.T
	Subject
}

// A short lease has expired after pastShort, however clocks round. A long one outlasts the test.
const (
	short     = 5 * time.Millisecond
	pastShort = 15 * time.Millisecond
	long      = 10 * time.Minute
)

const key = claims.Key("req:contract")

func token(n uint64) (t claims.Token) {
	binary.BigEndian.PutUint64(t[:], n)
	return t
}

func (f *fixture) claimAs(owner uint64, lease time.Duration, change ...func(*claims.ClaimRequest)) claims.ClaimResult {
	f.Helper()
	request := claims.ClaimRequest{Token: token(owner), Lease: lease, TTL: long, Fingerprint: "c1:a"}
	for _, apply := range change {
		apply(&request)
	}
	result, err := f.Store.Claim(f.Context(), key, request)
	if err != nil {
		f.Fatalf("claim by %d: %v", owner, err)
	}
	return result
}

// expect claims the key, and fails the test unless the result has the given state.
func (f *fixture) expect(owner uint64, lease time.Duration, state claims.State, change ...func(*claims.ClaimRequest)) claims.ClaimResult {
	f.Helper()
	result := f.claimAs(owner, lease, change...)
	if result.State != state {
		f.Fatalf("claim by %d: %v, want %v", owner, result.State, state)
	}
	return result
}

func claimOf(owner uint64) claims.Claim { return claims.Claim{Key: key, Token: token(owner)} }

func (f *fixture) complete(owner uint64, result claims.Result) error {
	return f.Store.Complete(f.Context(), claimOf(owner), "", result, long)
}

func (f *fixture) tombstone() claims.TombstoneResult {
	f.Helper()
	result, err := f.Store.Tombstone(f.Context(), key, long)
	if err != nil {
		f.Fatal(err)
	}
	return result
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) wantLost(err error) {
	f.Helper()
	if !errors.Is(err, idempotency.ErrLostClaim) {
		f.Fatalf("got %v, want ErrLostClaim", err)
	}
}

func fingerprint(text string) func(*claims.ClaimRequest) {
	return func(r *claims.ClaimRequest) { r.Fingerprint = claims.Fingerprint(text) }
}

func pin(r *claims.ClaimRequest) { r.Pin = true }

func ttl(span time.Duration) func(*claims.ClaimRequest) {
	return func(r *claims.ClaimRequest) { r.TTL = span }
}

var done = claims.Result{Kind: claims.Success, Payload: []byte("done\x00\xff\r\n")}
