package idemtest

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
)

var claiming = []contractTest{
	{"a free key is claimed, with a fence", func(f *fixture) {
		if result := f.expect(1, long, claims.Claimed); result.Fence == 0 {
			f.Error("the fence is zero")
		}
	}},
	{"a held key is in flight, with the lease that is left and the stored fingerprint", func(f *fixture) {
		f.expect(1, long, claims.Claimed)
		result := f.expect(2, long, claims.InFlight)
		if result.LeaseLeft <= 0 || result.LeaseLeft > long || result.Fingerprint != "c1:a" {
			f.Errorf("got %+v", result)
		}
	}},
	{"a retried claim is granted again, with the same fence", func(f *fixture) {
		first := f.expect(1, long, claims.Claimed)
		if again := f.expect(1, long, claims.Claimed); again.Fence != first.Fence {
			f.Errorf("fences %d and %d", first.Fence, again.Fence)
		}
	}},
	{"an expired claim is taken over, with a larger fence", func(f *fixture) {
		first := f.expect(1, short, claims.Claimed)
		f.Pass(pastShort)
		if second := f.expect(2, long, claims.Takeover); second.Fence <= first.Fence {
			f.Errorf("fence %d after %d", second.Fence, first.Fence)
		}
	}},
	{"fences grow also when the record was released in between", func(f *fixture) {
		first := f.expect(1, long, claims.Claimed)
		f.must(f.Store.Release(f.Context(), claimOf(1)))
		f.Pass(short)
		if second := f.expect(2, long, claims.Claimed); second.Fence <= first.Fence {
			f.Errorf("fence %d after %d", second.Fence, first.Fence)
		}
	}},
	{"another fingerprint is a mismatch before it is in flight", func(f *fixture) {
		f.expect(1, long, claims.Claimed)
		f.expect(2, long, claims.Mismatch, fingerprint("c1:b"))
	}},
	{"another fingerprint does not take an expired claim over", func(f *fixture) {
		f.expect(1, short, claims.Claimed)
		f.Pass(pastShort)
		f.expect(2, long, claims.Mismatch, fingerprint("c1:b"))
	}},
	{"fingerprints that are unknown or of another algorithm are no mismatch", func(f *fixture) {
		f.expect(1, long, claims.Claimed)
		for _, other := range []string{"", "b", "c2:b", "c1:a"} {
			f.expect(2, long, claims.InFlight, fingerprint(other))
		}
	}},
	{"digests without the name of an algorithm are compared", func(f *fixture) {
		f.expect(1, long, claims.Claimed, fingerprint("9f86"))
		f.expect(2, long, claims.InFlight, fingerprint("9f86"))
		f.expect(2, long, claims.InFlight, fingerprint("c1:b"))
		f.expect(2, long, claims.Mismatch, fingerprint("60a3"))
	}},
	{"an expired pinned claim is not taken over", func(f *fixture) {
		f.expect(1, short, claims.Claimed, pin)
		f.Pass(pastShort)
		f.expect(2, long, claims.Pinned)
	}},
	{"a pinning request does not take over an unpinned claim", func(f *fixture) {
		f.expect(1, short, claims.Claimed)
		f.Pass(pastShort)
		f.expect(2, long, claims.Pinned, pin)
	}},
	{"a record expires after its TTL", func(f *fixture) {
		f.expect(1, short, claims.Claimed, ttl(short), pin)
		f.Pass(pastShort)
		f.expect(2, long, claims.Claimed)
	}},
	{"a record lives at least as long as its lease", func(f *fixture) {
		f.expect(1, long, claims.Claimed, ttl(short))
		f.Pass(pastShort)
		f.expect(2, long, claims.InFlight)
	}},
	{"a cancelled call has no effect", func(f *fixture) {
		ctx, cancel := context.WithCancel(f.Context())
		cancel()
		if _, err := f.Store.Claim(ctx, key, claims.ClaimRequest{Token: token(1), Lease: long, TTL: long}); err == nil {
			f.Error("the claim succeeded")
		}
		f.expect(2, long, claims.Claimed)
	}},
}

var extending = []contractTest{
	{"an extended lease stays valid", func(f *fixture) {
		f.expect(1, short, claims.Claimed)
		f.must(f.Store.Extend(f.Context(), claimOf(1), long))
		f.Pass(pastShort)
		f.expect(2, long, claims.InFlight)
	}},
	{"an expired lease can be extended before a takeover", func(f *fixture) {
		f.expect(1, short, claims.Claimed)
		f.Pass(pastShort)
		f.must(f.Store.Extend(f.Context(), claimOf(1), long))
		f.expect(2, long, claims.InFlight)
	}},
	{"an extension keeps the record alive", func(f *fixture) {
		span := 10 * pastShort
		for ; ; span *= 2 {
			f.expect(1, span, claims.Claimed, ttl(span))
			err := f.Store.Extend(f.Context(), claimOf(1), long)
			if err == nil {
				break
			}
			if !errors.Is(err, idempotency.ErrLostClaim) || span > time.Second {
				f.Fatal(err)
			}
			f.Pass(span) // on a busy machine the record expired between the two calls
		}
		f.Pass(span + pastShort)
		f.expect(2, long, claims.InFlight)
	}},
	{"an extension does not shorten how long a key is remembered", func(f *fixture) {
		f.expect(1, short, claims.Claimed, pin)
		f.must(f.Store.Extend(f.Context(), claimOf(1), short))
		f.Pass(pastShort)
		f.expect(2, long, claims.Pinned, pin)
	}},
	{"a foreign, completed or absent claim cannot be extended", func(f *fixture) {
		f.wantLost(f.Store.Extend(f.Context(), claimOf(1), long))
		f.expect(1, long, claims.Claimed)
		f.wantLost(f.Store.Extend(f.Context(), claimOf(2), long))
		f.must(f.complete(1, done))
		f.wantLost(f.Store.Extend(f.Context(), claimOf(1), long))
	}},
}

var completing = []contractTest{
	{"a completed key replays its result, byte for byte", func(f *fixture) {
		f.expect(1, long, claims.Claimed)
		f.must(f.complete(1, done))
		result := f.expect(2, long, claims.Replay)
		if result.Result.Kind != done.Kind || string(result.Result.Payload) != string(done.Payload) || result.Fingerprint != "c1:a" {
			f.Errorf("got %+v", result)
		}
	}},
	{"a large result comes back whole", func(f *fixture) {
		f.expect(1, long, claims.Claimed)
		payload := strings.Repeat("0123456789abcdef", 1<<14)
		f.must(f.complete(1, claims.Result{Kind: claims.Rejection, Payload: []byte(payload)}))
		result := f.expect(2, long, claims.Replay)
		if string(result.Result.Payload) != payload || result.Result.Kind != claims.Rejection {
			f.Errorf("got %d bytes of kind %d", len(result.Result.Payload), result.Result.Kind)
		}
	}},
	{"completing again with the same token changes nothing", func(f *fixture) {
		f.expect(1, long, claims.Claimed)
		f.must(f.complete(1, done))
		f.must(f.complete(1, claims.Result{Kind: claims.NotStored}))
		if result := f.expect(2, long, claims.Replay); result.Result.Kind != done.Kind {
			f.Errorf("got %+v", result)
		}
	}},
	{"a late completion is accepted before a takeover", func(f *fixture) {
		f.expect(1, short, claims.Claimed)
		f.Pass(pastShort)
		f.must(f.complete(1, done))
		f.expect(2, long, claims.Replay)
	}},
	{"a stale owner cannot complete, and changes nothing", func(f *fixture) {
		f.expect(1, short, claims.Claimed)
		f.Pass(pastShort)
		f.expect(2, long, claims.Takeover)
		f.wantLost(f.complete(1, claims.Result{Kind: claims.NotStored}))
		f.expect(3, long, claims.InFlight)
		f.must(f.complete(2, done))
		f.wantLost(f.complete(1, claims.Result{Kind: claims.NotStored}))
		if result := f.expect(3, long, claims.Replay); result.Result.Kind != done.Kind {
			f.Errorf("got %+v", result)
		}
	}},
	{"an absent claim cannot be completed", func(f *fixture) {
		f.wantLost(f.complete(1, done))
		f.expect(2, long, claims.Claimed)
	}},
	{"a fingerprint given at completion replaces the one of the claim", func(f *fixture) {
		f.expect(1, long, claims.Claimed, fingerprint(""))
		f.must(f.Store.Complete(f.Context(), claimOf(1), "s2:3:abc", done, long))
		if result := f.expect(2, long, claims.Replay, fingerprint("c1:z")); result.Fingerprint != "s2:3:abc" {
			f.Errorf("got %q", result.Fingerprint)
		}
	}},
	{"another fingerprint is a mismatch after completion, too", func(f *fixture) {
		f.expect(1, long, claims.Claimed)
		f.must(f.complete(1, done))
		f.expect(2, long, claims.Mismatch, fingerprint("c1:b"))
	}},
	{"a completed record is kept for its own time to live", func(f *fixture) {
		f.expect(1, long, claims.Claimed)
		f.must(f.Store.Complete(f.Context(), claimOf(1), "", done, short))
		f.Pass(pastShort)
		f.expect(2, long, claims.Claimed)
	}},
}

var releasing = []contractTest{
	{"a released key is free", func(f *fixture) {
		f.expect(1, long, claims.Claimed)
		f.must(f.Store.Release(f.Context(), claimOf(1)))
		f.expect(2, long, claims.Claimed, fingerprint("c1:b"))
	}},
	{"releasing what is free is no error", func(f *fixture) {
		f.must(f.Store.Release(f.Context(), claimOf(1)))
	}},
	{"a stale owner does not free what another holds", func(f *fixture) {
		f.expect(1, short, claims.Claimed)
		f.Pass(pastShort)
		f.expect(2, long, claims.Takeover)
		f.wantLost(f.Store.Release(f.Context(), claimOf(1)))
		f.expect(3, long, claims.InFlight)
	}},
	{"a completed key cannot be released", func(f *fixture) {
		f.expect(1, long, claims.Claimed)
		f.must(f.complete(1, done))
		f.wantLost(f.Store.Release(f.Context(), claimOf(1)))
		f.expect(2, long, claims.Replay)
	}},
}

func remember(r *claims.ClaimRequest) { r.Remember = true }
