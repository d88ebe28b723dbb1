package idemtest

import (
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
)

var tombstones = []contractTest{
	{"a released key is forgotten, and did not run", func(f *fixture) {
		f.expect(1, long, claims.Claimed)
		f.must(f.Store.Release(f.Context(), claimOf(1)))
		if result := f.tombstone(); result.Held || result.Ran {
			f.Errorf("got %+v", result)
		}
	}},
	{"a released remembered claim counts as run, and its key is free", func(f *fixture) {
		first := f.expect(1, long, claims.Claimed, remember, pin)
		for range 2 {
			f.must(f.Store.Release(f.Context(), claimOf(1)))
		}
		f.wantLost(f.complete(1, done))
		f.wantLost(f.Store.Extend(f.Context(), claimOf(1), long))
		if second := f.expect(2, long, claims.Claimed, fingerprint("c1:b")); second.Fence <= first.Fence {
			f.Errorf("fence %d after %d", second.Fence, first.Fence)
		}
		f.must(f.Store.Release(f.Context(), claimOf(2)))
		f.sweepAll(10)
		for range 2 {
			if result := f.tombstone(); result.Held || !result.Ran {
				f.Errorf("got %+v", result)
			}
		}
		f.wantLost(f.Store.Release(f.Context(), claimOf(2)))
		f.expect(3, long, claims.Tombstoned)
	}},
	{"an expired remembered claim counts as run after a sweep", func(f *fixture) {
		f.expect(1, short, claims.Claimed, remember)
		f.Pass(pastShort)
		if total := f.sweepAll(10); total.Released != 0 {
			f.Errorf("got %+v", total)
		}
		f.expect(2, short, claims.Takeover)
		f.Pass(pastShort)
		f.sweepAll(10)
		if result := f.tombstone(); result.Held || !result.Ran {
			f.Errorf("got %+v", result)
		}
	}},
	{"nothing is remembered beyond the TTL of the claim", func(f *fixture) {
		f.expect(1, short, claims.Claimed, remember, ttl(short))
		f.must(f.Store.Release(f.Context(), claimOf(1)))
		f.Pass(pastShort)
		if result := f.tombstone(); result.Held || result.Ran {
			f.Errorf("got %+v", result)
		}
	}},
	{"a key that was never claimed is tombstoned, and did not run", func(f *fixture) {
		for range 2 {
			if result := f.tombstone(); result.Held || result.Ran {
				f.Errorf("got %+v", result)
			}
		}
		f.expect(1, long, claims.Tombstoned)
	}},
	{"a tombstoned key is free after the TTL", func(f *fixture) {
		if _, err := f.Store.Tombstone(f.Context(), key, short); err != nil {
			f.Fatal(err)
		}
		f.Pass(pastShort)
		f.expect(1, long, claims.Claimed)
	}},
	{"a held key is left alone", func(f *fixture) {
		f.expect(1, long, claims.Claimed)
		if result := f.tombstone(); !result.Held || result.LeaseLeft <= 0 || result.LeaseLeft > long {
			f.Errorf("got %+v", result)
		}
		f.must(f.complete(1, done))
	}},
	{"an expired claim is tombstoned, counts as run, and rejects its owner", func(f *fixture) {
		f.expect(1, short, claims.Claimed)
		f.Pass(pastShort)
		for range 2 {
			if result := f.tombstone(); result.Held || !result.Ran {
				f.Errorf("got %+v", result)
			}
		}
		f.wantLost(f.complete(1, done))
		f.wantLost(f.Store.Release(f.Context(), claimOf(1)))
		f.wantLost(f.Store.Extend(f.Context(), claimOf(1), long))
		f.expect(1, long, claims.Tombstoned)
	}},
	{"a completed key is tombstoned, and ran", func(f *fixture) {
		f.expect(1, long, claims.Claimed)
		f.must(f.complete(1, done))
		for range 2 {
			if result := f.tombstone(); result.Held || !result.Ran {
				f.Errorf("got %+v", result)
			}
		}
		f.expect(2, long, claims.Tombstoned)
	}},
}
