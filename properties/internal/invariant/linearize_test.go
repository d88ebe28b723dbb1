package invariant

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// op builds an operation on a single delivery. A return time of 0 means that it got no reply.
func op(call, ret int, verb verb, number int64, token string, result result) *operation {
	o := &operation{verb: verb, call: call, ret: ret, number: number, token: token, result: result, delivery: "d"}
	if ret == 0 {
		o.ret = never
	}
	return o
}

func as(status string, o *operation) *operation { o.status = status; return o }

func during(until, ended time.Duration, o *operation) *operation {
	o.until, o.ended = until, ended
	return o
}

func TestLeaseHistoriesGetTheExpectedVerdict(t *testing.T) {
	for _, c := range []struct {
		name string
		want decision
		ops  []*operation
	}{
		{"claimed, completed, ended", linearizable, []*operation{
			op(1, 2, claims, 1, "a", matched), op(3, 4, succeeds, 1, "a", matched), as("success", op(5, 6, ends, 1, "", matched)),
		}},
		{"claimed by two", contradicted, []*operation{op(1, 2, claims, 1, "a", matched), op(3, 4, claims, 1, "b", matched)}},
		{"an unanswered release between two claims", linearizable, []*operation{
			op(1, 2, claims, 1, "a", matched), op(3, 0, releasesLease, 1, "a", unknown), op(4, 5, claims, 1, "b", matched),
		}},
		{"the same, where the release came too late", contradicted, []*operation{
			op(1, 2, claims, 1, "a", matched), op(3, 4, claims, 1, "b", matched), op(5, 0, releasesLease, 1, "a", unknown),
		}},
		{"renewed after it was reaped", contradicted, []*operation{
			op(1, 2, claims, 1, "a", matched), op(3, 4, reaps, 1, "a", matched), op(5, 6, renews, 1, "a", matched),
		}},
		{"renewed while it was reaped", linearizable, []*operation{
			op(1, 2, claims, 1, "a", matched), op(3, 6, renews, 1, "a", matched), op(4, 5, reaps, 1, "a", matched),
		}},
		{"reaped before its lease was over", contradicted, []*operation{
			during(30*time.Second, 0, op(1, 2, claims, 1, "a", matched)), during(0, 29*time.Second, op(3, 4, reaps, 1, "a", matched)),
		}},
		{"reaped when the lease was over, though a renewal was under way", linearizable, []*operation{
			during(30*time.Second, 0, op(1, 2, claims, 1, "a", matched)), during(40*time.Second, 0, op(3, 0, renews, 1, "a", unknown)),
			during(0, 31*time.Second, op(4, 5, reaps, 1, "a", matched)),
		}},
		{"reaped although a renewal was answered", contradicted, []*operation{
			during(30*time.Second, 0, op(1, 2, claims, 1, "a", matched)), during(40*time.Second, 0, op(3, 4, renews, 1, "a", matched)),
			during(0, 31*time.Second, op(5, 6, reaps, 1, "a", matched)),
		}},
		{
			"completed and fenced out at once", contradicted,
			[]*operation{op(1, 2, claims, 1, "a", matched), op(3, 4, succeeds, 1, "a", missed)},
		},
		{"completed twice, the first reply lost", linearizable, []*operation{
			op(1, 2, claims, 1, "a", matched), op(3, 0, succeeds, 1, "a", unknown), op(4, 5, succeeds, 1, "a", missed),
			as("success", op(6, 7, reads, 1, "a", matched)),
		}},
		{"the same, where it reads that it has failed", contradicted, []*operation{
			op(1, 2, claims, 1, "a", matched), op(3, 0, succeeds, 1, "a", unknown), op(4, 5, succeeds, 1, "a", missed),
			as("error", op(6, 7, reads, 1, "a", matched)),
		}},
		{"retried", linearizable, []*operation{
			op(1, 2, claims, 1, "a", matched), op(3, 4, fails, 1, "a", matched), op(5, 8, retries, 2, "", matched),
			op(6, 7, retries, 2, "", missed), op(9, 10, claims, 2, "b", matched),
			as("error", op(11, 12, reads, 1, "a", matched)),
		}},
		{"retried by two, both of whom made the attempt", contradicted, []*operation{
			op(1, 2, claims, 1, "a", matched), op(3, 4, fails, 1, "a", matched), op(5, 8, retries, 2, "", matched),
			op(6, 7, retries, 2, "", matched),
		}},
		{"retried after a success", contradicted, []*operation{
			op(1, 2, claims, 1, "a", matched), op(3, 4, succeeds, 1, "a", matched), op(5, 6, retries, 2, "", matched),
		}},
		{"ended by two", contradicted, []*operation{
			op(1, 2, claims, 1, "a", matched), op(3, 4, succeeds, 1, "a", matched),
			as("success", op(5, 8, ends, 1, "", matched)), as("success", op(6, 7, ends, 1, "", matched)),
		}},
		{"ended by one of two", linearizable, []*operation{
			op(1, 2, claims, 1, "a", matched), op(3, 4, succeeds, 1, "a", matched),
			as("success", op(5, 8, ends, 1, "", matched)), as("success", op(6, 7, ends, 1, "", missed)),
		}},
		{"completion misses though the delivery is pending", contradicted, []*operation{
			op(1, 2, claims, 1, "a", matched), op(3, 4, succeeds, 1, "a", matched), as("success", op(5, 6, ends, 1, "", missed)),
		}},
		{"ended by another, whose reply was lost", linearizable, []*operation{
			op(1, 2, claims, 1, "a", matched), op(3, 4, succeeds, 1, "a", matched),
			as("success", op(5, 0, ends, 1, "", unknown)), as("success", op(6, 7, ends, 1, "", missed)),
		}},
		{"ended with the wrong status", contradicted, []*operation{
			op(1, 2, claims, 1, "a", matched), op(3, 4, succeeds, 1, "a", matched), as("error", op(5, 6, ends, 1, "", matched)),
		}},
		{"unlocked by an operator", linearizable, []*operation{
			op(1, 2, claims, 1, "a", matched), op(3, 3, unlocks, 1, "", matched), op(4, 5, claims, 1, "b", matched),
			op(6, 7, succeeds, 1, "a", missed),
		}},
		{
			"removed by retention before it has ended", contradicted,
			[]*operation{op(1, 2, claims, 1, "a", matched), op(3, 3, expires, 1, "", matched)},
		},
		{"removed by retention", linearizable, []*operation{
			op(1, 2, claims, 1, "a", matched), op(3, 4, succeeds, 1, "a", matched),
			as("success", op(5, 6, ends, 1, "", matched)), op(7, 7, expires, 1, "", matched),
			as("success", op(8, 9, ends, 1, "", missed)),
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := decide(c.ops); got != c.want {
				t.Errorf("decided %d, want %d", got, c.want)
			}
			if got := search(c.ops, 1e6); got != c.want {
				t.Errorf("found %d, want %d", got, c.want)
			}
		})
	}
}

// randomHistory generates the operations of uncoordinated clients, so many are illegal.
func randomHistory(t *rapid.T) (history []*operation) {
	tokens := []string{"a", "b"}
	at := 0
	for range rapid.IntRange(1, 10).Draw(t, "operations") {
		o := op(at+1, at+2, verb(rapid.IntRange(0, int(expires)).Draw(t, "verb")), int64(rapid.IntRange(1, 2).Draw(t, "attempt")),
			rapid.SampledFrom(tokens).Draw(t, "token"), rapid.SampledFrom([]result{matched, matched, missed}).Draw(t, "result"))
		o.status = rapid.SampledFrom([]string{"success", "error"}).Draw(t, "status")
		o.until, o.ended = time.Duration(rapid.IntRange(0, 3).Draw(t, "until")), time.Duration(rapid.IntRange(0, 3).Draw(t, "ended"))
		history = append(history, o)
		at += 2
	}
	return history
}

func TestSequentialCheckAgreesWithSearch(t *testing.T) {
	counts := map[decision]int{}
	rapid.Check(t, func(t *rapid.T) {
		// Keep the longest legal prefix, and in half of the cases one illegal operation.
		history := randomHistory(t)
		var state leaseState
		var kept []*operation
		for _, o := range history {
			next, legal := state.step(o)
			if kept = append(kept, o); !legal {
				if rapid.Bool().Draw(t, "left out") {
					kept = kept[:len(kept)-1]
					continue
				}
				break
			}
			state = next
		}
		legal, sequential := checkSequential(kept)
		if !sequential {
			t.Fatal("the history was not recognized as sequential")
		}
		want := contradicted
		if legal {
			want = linearizable
		}
		if got := search(kept, 1e6); got != want {
			t.Fatalf("in order %v, by search %v", want, got)
		}
		counts[want]++
	})
	if counts[linearizable] == 0 || counts[contradicted] == 0 {
		t.Errorf("only one kind of history was generated: %v", counts)
	}
}

// A concurrent history is linearizable if any of its sequential orders is legal, with each
// unanswered operation taking effect at some point or never.
func TestTheSearchAgreesWithTryingEveryOrder(t *testing.T) {
	counts := map[decision]int{}
	rapid.Check(t, func(t *rapid.T) {
		history := randomHistory(t)
		history = history[:min(len(history), 5)]
		for i, o := range history {
			switch rapid.IntRange(0, 2).Draw(t, "how") {
			case 0:
				o.ret += 2 * rapid.IntRange(0, 2).Draw(t, "longer")
			case 1:
				if i < 3 && o.verb != unlocks && o.verb != expires {
					o.ret, o.result = never, unknown
				}
			}
		}
		want := contradicted
		if anyOrder(leaseState{}, history) {
			want = linearizable
		}
		if got := search(history, 1e6); got != want {
			t.Fatalf("every order: %d, by search: %d", want, got)
		}
		counts[want]++
	})
	if counts[linearizable] == 0 || counts[contradicted] == 0 {
		t.Errorf("only one kind of history was generated: %v", counts)
	}
}

// anyOrder tries every order by brute force.
func anyOrder(state leaseState, left []*operation) bool {
	if !slices.ContainsFunc(left, func(o *operation) bool { return o.ret != never }) {
		return true // the remaining operations never take effect
	}
	for i, o := range left {
		if slices.ContainsFunc(left, func(other *operation) bool { return other.ret < o.call }) {
			continue
		}
		rest := slices.Delete(slices.Clone(left), i, i+1)
		if next, legal := state.step(o); legal && anyOrder(next, rest) {
			return true
		}
		if o.result == unknown && anyOrder(state, rest) {
			return true
		}
	}
	return false
}

func TestExhaustedSearchIsUndecided(t *testing.T) {
	history := []*operation{op(1, 2, claims, 1, "a", matched)}
	for i := range 12 {
		history = append(history, during(time.Duration(i), 0, op(3+i, 19, renews, 1, "a", matched)))
	}
	history = append(history, op(20, 21, claims, 1, "b", matched))
	if got := search(history, 100); got != undecidable {
		t.Errorf("decided %d in 100 steps", got)
	}
	if a, b := search(history, 5000), search(history, 5000); a != b {
		t.Errorf("decided %d, then %d", a, b)
	}
	var verdict Verdict
	s := &State{verdict: &verdict}
	h := newHistory()
	h.operations = history
	(&linearizabilityChecker{h}).Finish(s)
	if verdict.Undecided+len(verdict.Violations) != 1 {
		t.Errorf("neither decided nor counted: %+v", verdict)
	}
}

func TestOnlyAnExhaustedSearchExcusesAContradiction(t *testing.T) {
	withOverlappingRenewals := func(n int) (verdict Verdict) {
		h := newHistory()
		h.operations = []*operation{op(1, 2, claims, 1, "a", matched), op(50, 51, claims, 1, "b", matched)}
		for i := range n {
			h.operations = append(h.operations, during(time.Duration(i), 0, op(3+i, 49, renews, 1, "a", matched)))
		}
		(&linearizabilityChecker{h}).Finish(&State{verdict: &verdict, Journal: &journal.Journal{}})
		return verdict
	}
	n := 0
	for ; n < 40 && withOverlappingRenewals(n).Status() == Violated; n++ {
	}
	if v := withOverlappingRenewals(n); n < 4 || v.Exercise().String() != "1 excused (step limit)" {
		t.Errorf("with %d overlapping renewals: %+v", n, v)
	}
}

func TestFirstContradictoryReplyIsBlamed(t *testing.T) {
	late := op(5, 6, renews, 1, "a", matched)
	history := []*operation{
		op(1, 2, claims, 1, "a", matched), op(3, 4, reaps, 1, "a", matched), late, op(7, 8, retries, 2, "", matched),
		op(9, 0, claims, 2, "b", unknown),
	}
	if got := firstContradiction(history); got != late {
		t.Errorf("blamed %s", verbNames[got.verb])
	}
}
