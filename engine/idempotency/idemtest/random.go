package idemtest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/internal/protocol/record"
)

// randomSteps runs random histories and compares each result with package record, which has its own
// clock. Leases are either long or expired before the next step, so the clocks need not agree.
var randomSteps = []contractTest{
	{"histories of one key are those of the state machine", func(f *fixture) {
		random := rand.New(rand.NewPCG(5, 5))
		histories := make([]*lockstep, 30)
		for i := range histories {
			histories[i] = &lockstep{fixture: f, key: claims.Key(fmt.Sprintf("req:random:%d", i)), now: time.UnixMilli(1_000_000)}
		}
		for range 40 {
			for _, history := range histories {
				history.step(random)
				if f.Failed() {
					f.Fatalf("history:\n%v", history.history)
				}
			}
			expireShortLeases(f, histories)
			if random.IntN(4) == 0 {
				sweep(f, histories)
			}
		}
	}},
}

// lockstep applies one key's history to both the store and the reference record.
type lockstep struct {
	*fixture
	key     claims.Key
	record  record.Record
	now     time.Time
	history []string
	fence   uint64
}

func (w *lockstep) logf(format string, values ...any) {
	w.history = append(w.history, fmt.Sprintf(format, values...)+"\n")
}

// expireShortLeases waits once for all histories, because a real server waits in real time.
func expireShortLeases(f *fixture, histories []*lockstep) {
	if !slices.ContainsFunc(histories, (*lockstep).hasShortLease) {
		return
	}
	f.Pass(pastShort)
	for _, w := range histories {
		w.now = w.now.Add(pastShort)
		w.record = w.record.Live(w.now)
	}
}

// hasShortLease reports whether the record's lease must expire before the next step.
func (w *lockstep) hasShortLease() bool {
	return w.record.State == record.Claimed && time.UnixMilli(w.record.LeaseUntil).Sub(w.now) < long/2
}

// sweep sweeps the store and all reference records, and compares the counts.
func sweep(f *fixture, histories []*lockstep) {
	want := 0
	for _, w := range histories {
		w.logf("sweep")
		if w.record.Sweep(w.now) {
			want++
		}
	}
	if total := f.sweepAll(100); total.Released != want {
		f.Fatalf("a sweep released %d, want %d", total.Released, want)
	}
}

func (w *lockstep) step(random *rand.Rand) {
	w.now = w.now.Add(time.Microsecond) // so that the reference's fencing tokens increase too
	owner := token(random.Uint64N(3))
	claim := claims.Claim{Key: w.key, Token: owner}
	lease := []time.Duration{short, long}[random.IntN(2)]
	switch random.IntN(7) {
	case 0, 1, 2:
		w.claim(random, owner, lease)
	case 3:
		w.compare("extend", w.Store.Extend(w.Context(), claim, lease), w.record.Extend(w.now, owner, lease))
	case 4:
		result := claims.Result{Kind: claims.Success, Payload: fmt.Append(nil, random.IntN(9))}
		fingerprint := []claims.Fingerprint{"", "c1:c"}[random.IntN(2)]
		err := w.Store.Complete(w.Context(), claim, fingerprint, result, long)
		w.compare("complete", err, w.record.Complete(w.now, owner, fingerprint, result, long))
	case 5:
		w.compare("release", w.Store.Release(w.Context(), claim), w.record.Release(owner))
	case 6:
		w.tombstoneRarely(random)
	}
}

func (w *lockstep) claim(random *rand.Rand, owner claims.Token, lease time.Duration) {
	request := claims.ClaimRequest{
		Token: owner, Lease: lease, TTL: long, Pin: random.IntN(8) == 0, Remember: random.IntN(8) == 0,
		Fingerprint: []claims.Fingerprint{"", "c1:a", "c1:a", "c1:b", "c2:b", "x", "y"}[random.IntN(7)],
	}
	got, err := w.Store.Claim(w.Context(), w.key, request)
	want := w.record.Claim(w.now, request)
	w.logf("claim %x %v pin=%v remember=%v %q: %v", owner[7], lease, request.Pin, request.Remember, request.Fingerprint, got.State)
	if err != nil || got.State != want.State || got.Fingerprint != want.Fingerprint || (got.LeaseLeft > 0) != (want.LeaseLeft > 0) ||
		got.Result.Kind != want.Result.Kind || string(got.Result.Payload) != string(want.Result.Payload) {
		w.Errorf("claim: got %+v, %v; want %+v", got, err, want)
	}
	if got.Fence != 0 {
		if got.Fence < w.fence || (got.State == claims.Takeover && got.Fence == w.fence) {
			w.Errorf("fence %d after %d", got.Fence, w.fence)
		}
		w.fence = got.Fence
	}
}

func (w *lockstep) compare(step string, err error, held bool) {
	w.logf("%s: %v", step, err)
	if (err == nil) != held || (err != nil && !errors.Is(err, idempotency.ErrLostClaim)) {
		w.Errorf("%s: got %v, want held=%v", step, err, held)
	}
}

// tombstoneRarely sometimes tombstones the key. That is a final state, so the history may then
// continue under a new key.
func (w *lockstep) tombstoneRarely(random *rand.Rand) {
	if random.IntN(4) != 0 {
		return
	}
	got, err := w.Store.Tombstone(w.Context(), w.key, long)
	want := w.record.Tombstone(w.now, long)
	w.logf("tombstone: %+v", got)
	if err != nil || got.Held != want.Held || got.Ran != want.Ran {
		w.Errorf("tombstone: got %+v, %v; want %+v", got, err, want)
	}
	if !got.Held && random.IntN(2) == 0 {
		w.key, w.record, w.fence = w.key+"'", record.Record{}, 0
	}
}
