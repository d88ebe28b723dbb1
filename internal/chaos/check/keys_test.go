package check

import (
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
)

// judgeCalls returns the verdict on a crash that leads to other calls than the first list.
func judgeCalls(t *testing.T, plain, calls []string) (row Row, text string) {
	t.Helper()
	v := Judge(evidenceOf(t, "", runOf(plainly, plain...)).with(crash, runOf(recovered, calls...)))
	text = strings.Join(v.Assumptions, "\n")
	for _, f := range v.Rows[0].Findings {
		text += f.What + strings.Join(f.Diff, "\n") + "\nfix: " + f.Fix
	}
	return v.Rows[0], text
}

func TestADoubledCallSaysWhyItWasNoRepeat(t *testing.T) {
	const send = `POST /send {"QueueUrl": "q.fifo", "MessageDeduplicationId": "a"}`
	for _, c := range []struct {
		first, second string
		want          []string
	}{
		{send, send, []string{"after 6m0s", "for only 5 minutes", "fix: let the receiver drop a repeat"}},
		{
			`PUT /order {"paid": true, "at": "2026-01-01T00:00:01Z", "token": "first-secret"}`,
			`PUT /order {"paid": true, "at": "2026-01-01T00:06:01Z", "token": "other-secret"}`,
			[]string{"the two differ in at, token", "00:06:01", "fix: send the same body"},
		},
	} {
		_, text := judgeCalls(t, []string{c.first}, []string{c.first, c.second})
		wantAll(t, text, c.want...)
		if strings.Contains(text, "-secret") {
			t.Errorf("a secret is shown: %s", text)
		}
	}
}

func TestARetryThatSetsAResourceBackMustFinishItsWrites(t *testing.T) {
	const processing, shipped = `PUT /status {"is": "processing"}`, `PUT /status {"is": "shipped"}`
	plain := []string{processing, shipped}
	row, text := judgeCalls(t, plain, slices.Repeat(plain, 2))
	if wantAll(t, text, "sets a resource back for a while: PUT pay.example/status"); row.Fails() {
		t.Errorf("a whole retry has %s", row.names())
	}
	_, text = judgeCalls(t, plain, append(plain, processing))
	wantAll(t, text, "has set its resource back", "repeat all writes")
}

func TestWhatFollowsFromARefusedKeyIsNoFinding(t *testing.T) {
	const first, line = `POST /charges {"idempotency_key": "a", "try": 1}`, `stats {"_id": "all", "cents": 1}`
	for second, want := range map[string]string{
		`POST /charges {"idempotency_key": "a", "try": 2}`: "send the same request in every attempt",
		`POST /refunds {"idempotency_key": "a", "try": 1}`: "--idempotency-scope pay.example=endpoint",
	} {
		run := runOf("a claim, a total, a pay, a fault, b claim, b total, b pay futile",
			`jobs {"_id": 1, "status": "open"}`, `stats {"_id": "all", "cents": 2}`, first, second, `POST /alerts {}`)
		run.Trace[len(run.Trace)-1].ReusesKey = true
		row := evidenceOf(t, "", runOf("a claim, a total, a pay, a end", job(""), line, first)).with(crash, run).last()
		if len(row.Findings) != 2 || row.Findings[0].Kind != Changed || row.Findings[1].Name() != "doubled in stats.cents" {
			t.Fatalf("want the refusal and the write before it, got %s", row.names())
		}
		wantAll(t, row.Findings[0].Fix, want)
	}
}

func TestOnlyAKeyThatDifferentJobsShareIsAGap(t *testing.T) {
	charges := func(keys string) (lines []string) {
		for _, key := range keys {
			lines = append(lines, `POST /charges {"idempotency_key": "`+string(key)+`"}`)
		}
		return lines
	}
	for _, c := range []struct {
		one, several string
		isShared     bool
	}{
		{"a", "abc", false},
		{"a", "abcb", false},    // a job has lost its lease
		{"aa", "aabbcc", false}, // each job repeats its own call
		{"aa", "aa", false},     // the publisher always adds one job
		{"a", "aaa", true},
		{"a", "aba", true},
		{"ax", "axbxcx", true},
	} {
		plain := runOf(plainly, charges(c.one)...)
		e := evidenceOf(t, "", plain).with(crash, plain)
		e.References[rows.Batch] = evidenceOf(t, "", runOf(plainly, charges(c.several)...)).References[1]
		if got := gapsOf(e); slices.Equal(got, []string{"keys of " + charge}) != c.isShared {
			t.Errorf("the keys %s and %s: want shared %v, got %q", c.one, c.several, c.isShared, got)
		}
	}
}
