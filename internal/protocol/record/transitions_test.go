package record

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/internal/testutil/golden"
)

// step is a transition. apply returns the caller's result.
type step[S any] struct {
	name  string
	apply func(*S) any
}

// walk prints the effect of every step in every state that is reachable within depth steps.
func walk[S any](depth int, steps []step[S]) string {
	var b strings.Builder
	states := make([]S, 1)
	seen := []string{fmt.Sprintf("%+v", states[0])}
	for range depth {
		var next []S
		for _, state := range states {
			before := fmt.Sprintf("%+v", state)
			b.WriteString(before + "\n")
			for _, step := range steps {
				after := state
				answer := step.apply(&after)
				text := fmt.Sprintf("%+v", after)
				if !slices.Contains(seen, text) {
					seen, next = append(seen, text), append(next, after)
				}
				if text == before {
					text = "the same"
				}
				fmt.Fprintf(&b, "\t%s: %+v, %s\n", step.name, answer, text)
			}
		}
		states = next
	}
	return strings.NewReplacer(
		mine.String(), "mine", other.String(), "hers", claims.Token{}.String(), "nobody's",
		" LeaseLeft:0s", "", " Result:{Kind:0 Payload:[]}", "", " Pin:false", "", " Ran:false", "",
	).Replace(b.String())
}

// at returns the time ms milliseconds after the start.
func at(ms int64) time.Time { return time.UnixMilli(1_000_000 + ms) }

var (
	mine, other = claims.Token{1}, claims.Token{2}
	lease       = 10 * time.Millisecond
)

// The golden file only detects changes; idemtest.Contract specifies the behavior.
func TestRecordTransitionsMatchGolden(t *testing.T) {
	claim := func(ms int64, request claims.ClaimRequest) func(*Record) any {
		request.Lease, request.TTL = lease, 30*time.Millisecond
		return func(r *Record) any { return r.Claim(at(ms), request) }
	}
	complete := func(token claims.Token, fingerprint claims.Fingerprint) func(*Record) any {
		return func(r *Record) any {
			return r.Complete(at(1), token, fingerprint, claims.Result{Kind: claims.Success}, time.Second)
		}
	}
	golden.Compare(t, "testdata/record.txt", walk(3, []step[Record]{
		{"I claim", claim(0, claims.ClaimRequest{Token: mine, Fingerprint: "a"})},
		{"I claim, to be remembered", claim(0, claims.ClaimRequest{Token: mine, Fingerprint: "a", Remember: true})},
		{"I claim, pinned", claim(0, claims.ClaimRequest{Token: mine, Fingerprint: "a", Pin: true})},
		{"she claims", claim(1, claims.ClaimRequest{Token: other, Fingerprint: "a"})},
		{"she claims with another body", claim(1, claims.ClaimRequest{Token: other, Fingerprint: "b"})},
		{"she claims when a lease is over", claim(10, claims.ClaimRequest{Token: other, Fingerprint: "a"})},
		{"she claims when the clock was set back", claim(-20, claims.ClaimRequest{Token: other, Fingerprint: "a"})},
		{"I extend", func(r *Record) any { return r.Extend(at(5), mine, 4*lease) }},
		{"I complete", complete(mine, "")},
		{"I complete another body", complete(mine, "c")},
		{"she completes", complete(other, "")},
		{"I release", func(r *Record) any { return r.Release(mine) }},
		{"it is closed", func(r *Record) any { return r.Tombstone(at(9), time.Second) }},
		{"it is closed when a lease is over", func(r *Record) any { return r.Tombstone(at(10), time.Second) }},
		{"it is swept", func(r *Record) any { return r.Sweep(at(9)) }},
		{"it is swept when a lease is over", func(r *Record) any { return r.Sweep(at(10)) }},
		{"it expires", func(r *Record) any { *r = r.Live(at(30)); return nil }},
	}))
}

func TestLeaseTransitionsMatchGolden(t *testing.T) {
	type answer struct {
		held bool
		left time.Duration
	}
	acquire := func(ms int64, token claims.Token) func(*Lease) any {
		return func(l *Lease) any {
			held, left := l.Acquire(at(ms), token, lease)
			return answer{held, left}
		}
	}
	cursor := "here"
	golden.Compare(t, "testdata/lease.txt", walk(3, []step[Lease]{
		{"I acquire", acquire(0, mine)},
		{"she acquires", acquire(1, other)},
		{"she acquires when a lease is over", acquire(10, other)},
		{"she acquires when the clock was set back", acquire(-20, other)},
		{"I renew", func(l *Lease) any { return l.Renew(at(5), mine, 4*lease, nil) }},
		{"I renew, with a cursor", func(l *Lease) any { return l.Renew(at(5), mine, lease, &cursor) }},
		{"I release", func(l *Lease) any { return l.Release(at(5), mine, nil) }},
		{"I release, with a cursor", func(l *Lease) any { return l.Release(at(5), mine, &cursor) }},
		{"it expires", func(l *Lease) any { *l = l.Live(at(KeepLease.Milliseconds())); return nil }},
	}))
}
