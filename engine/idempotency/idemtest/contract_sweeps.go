package idemtest

import (
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
)

// sweepAll sweeps all records in batches, and returns the totals.
func (f *fixture) sweepAll(batch int) (total claims.SweepPage) {
	f.Helper()
	for cursor := claims.Cursor(""); ; {
		page, err := f.Store.Sweep(f.Context(), cursor, batch)
		if err != nil {
			f.Fatal(err)
		}
		total.Scanned += page.Scanned
		total.Matched += page.Matched
		total.Released += page.Released
		cursor = page.Next
		if cursor == "" {
			return total
		}
		if total.Scanned > 1_000_000 {
			f.Fatal("the cursor does not come to an end")
		}
	}
}

func (f *fixture) turn(owner uint64, lease time.Duration, change ...func(*claims.SweepRequest)) claims.SweepTurn {
	f.Helper()
	request := claims.SweepRequest{Token: token(owner), Lease: lease}
	for _, apply := range change {
		apply(&request)
	}
	turn, err := f.Store.SweepTurn(f.Context(), request)
	if err != nil {
		f.Fatal(err)
	}
	return turn
}

func save(cursor claims.Cursor) func(*claims.SweepRequest) {
	return func(r *claims.SweepRequest) { r.Save, r.Cursor = true, cursor }
}

func finish(cursor claims.Cursor) func(*claims.SweepRequest) {
	return func(r *claims.SweepRequest) { r.Finish, r.Cursor = true, cursor }
}

var sweeping = []contractTest{
	{"a sweep releases expired claims and nothing else", func(f *fixture) {
		claim := func(name string, lease time.Duration, change ...func(*claims.ClaimRequest)) {
			request := claims.ClaimRequest{Token: token(1), Lease: lease, TTL: long}
			for _, apply := range change {
				apply(&request)
			}
			_, err := f.Store.Claim(f.Context(), claims.Key(name), request)
			f.must(err)
		}
		claim("lapsed", short)
		claim("pinned", short, pin)
		claim("held", long)
		claim("done", short)
		f.must(f.Store.Complete(f.Context(), claims.Claim{Key: "done", Token: token(1)}, "", done, long))
		_, err := f.Store.Tombstone(f.Context(), "closed", long)
		f.must(err)
		f.Pass(pastShort)
		if total := f.sweepAll(2); total.Released != 1 || total.Matched < 5 {
			f.Errorf("got %+v", total)
		}
		for name, want := range map[claims.Key]claims.State{
			"lapsed": claims.Claimed, "pinned": claims.Pinned, "held": claims.InFlight,
			"done": claims.Replay, "closed": claims.Tombstoned,
		} {
			result, err := f.Store.Claim(f.Context(), name, claims.ClaimRequest{Token: token(2), Lease: long, TTL: long})
			if err != nil || result.State != want {
				f.Errorf("%s: %v, %v; want %v", name, result.State, err, want)
			}
		}
	}},
	{"a sweep in small steps finds every expired claim among foreign keys", func(f *fixture) {
		const count = 300
		for i := range count {
			request := claims.ClaimRequest{Token: token(1), Lease: short, TTL: long}
			_, err := f.Store.Claim(f.Context(), claims.Key(fmt.Sprintf("req:%d", i)), request)
			f.must(err)
		}
		if f.Foreign != nil {
			f.Foreign(2000)
		}
		f.Pass(pastShort)
		if total := f.sweepAll(50); total.Released != count {
			f.Errorf("got %+v", total)
		}
	}},
	{"one sweeper holds the sweep lease at a time", func(f *fixture) {
		if !f.turn(1, long).Held || f.turn(2, long).Held || !f.turn(1, long).Held {
			f.Error("the first sweeper does not hold the lease exclusively")
		}
		if !f.turn(1, long, finish("here")).Held {
			f.Error("the owner could not finish")
		}
		if turn := f.turn(2, long); !turn.Held || turn.Cursor != "here" {
			f.Errorf("got %+v", turn)
		}
	}},
	{"an expired sweep lease passes on, with the saved cursor", func(f *fixture) {
		f.turn(1, long)
		if turn := f.turn(1, short, save("there")); !turn.Held {
			f.Errorf("got %+v", turn)
		}
		f.Pass(pastShort)
		if turn := f.turn(2, long); !turn.Held || turn.Cursor != "there" {
			f.Errorf("got %+v", turn)
		}
		if f.turn(1, long, save("elsewhere")).Held || f.turn(1, long, finish("elsewhere")).Held {
			f.Error("a stale sweeper kept the lease")
		}
		f.turn(2, long, finish(""))
		if turn := f.turn(3, long); turn.Cursor != "" {
			f.Errorf("got %+v", turn)
		}
	}},
}
