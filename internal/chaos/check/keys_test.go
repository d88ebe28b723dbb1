package check

import (
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/internal/core/outbound"
)

// called returns the data of a run that makes a call every six minutes, such as `PUT /a {"n": 1}`.
func called(lines ...string) (data history.Data) {
	var ledger outbound.Ledger[bool]
	for i, line := range lines {
		words := strings.SplitN(line, " ", 3)
		call := outbound.HTTP("pay.example", httptest.NewRequest(words[0], words[1], nil), []byte(words[2]))
		call.UseUsualKey()
		call.At = call.At.Add(time.Duration(i) * 6 * time.Minute)
		relation, _ := ledger.Find(call)
		if relation.Match.HasEffect() {
			ledger.Add(call, true)
		}
		data.Relations = append(data.Relations, relation)
	}
	data.Records = ledger.Records()
	return data
}

func wantAll(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("want %q in:\n%s", part, text)
		}
	}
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
		plain := called(c.first)
		run := &history.Run{Data: called(c.first, c.second)}
		harms := referenceOf(jobLife, plain, plain, plain).compare(run.Data)
		checks := dataChecks(withCauses(harms, run.Data))
		v := checks[0].Violations[0]
		v.Story += "fix: " + FixOf(&checks[0], checks, run, false)
		wantAll(t, v.What+v.Story, c.want...)
		if strings.Contains(v.What+v.Story, "-secret") {
			t.Errorf("a secret is shown: %+v", v)
		}
	}
}

func TestARetryThatSetsAResourceBackMustFinishItsWrites(t *testing.T) {
	const processing, shipped = `PUT /status {"is": "processing"}`, `PUT /status {"is": "shipped"}`
	plain := called(processing, shipped)
	want := referenceOf(jobLife, plain, plain, plain)
	whole := called(processing, shipped, processing, shipped)
	if harms := want.compare(whole); len(harms) > 0 || !slices.Equal(Reverted(whole), []string{"PUT pay.example/status"}) {
		t.Errorf("a whole retry has the harms %+v, and sets %q back", harms, Reverted(whole))
	}
	run := &history.Run{Data: called(processing, shipped, processing)}
	checks := dataChecks(withCauses(want.compare(run.Data), run.Data))
	wantAll(t, checks[0].Violations[0].What+FixOf(&checks[0], checks, run, false), "has set its resource back", "repeat all writes")
}

func TestAKeyThatASecondEndpointRefusesNamesItsScope(t *testing.T) {
	run := &history.Run{Data: called(`POST /charges {"idempotency_key": "a"}`, `POST /refunds {"idempotency_key": "a"}`)}
	checks := RefusedKeys(run.Data)
	wantAll(t, FixOf(&checks[0], checks, run, false), "--idempotency-scope pay.example=endpoint")
}

func TestWhatFollowsFromARefusedKeyIsNoFinding(t *testing.T) {
	const charge = "POST pay.example/charges"
	effect := func(name string) history.Step { return history.Step{Kind: history.Call, Name: name, Changes: true} }
	run := &history.Run{
		Data: called(`POST /charges {"idempotency_key": "a", "try": 1}`, `POST /charges {"idempotency_key": "a", "try": 2}`),
		Trace: slices.Concat(history.Trace{effect("mail"), effect(charge)}, traceOf("a fault, b claim"),
			history.Trace{effect("mail"), {Kind: history.Call, Name: charge, ReusesKey: true}, effect("alert")}),
	}
	checks := checksOfRefusal(rows.CrashAfterSideEffect, run, jobLife, []harm{
		{kind: Undone, source: "jobs", subject: "jobs.status"},
		{kind: Doubled, source: "jobs", subject: "jobs.errors"},
		{kind: Lost, source: "receipts", subject: "receipts"},
		{kind: Doubled, source: "alert", subject: "alert"},
		{kind: Doubled, source: "mail", subject: "mail"},
	})
	if len(checks) != 2 || checks[0].Name != "changed in "+charge || checks[1].Name != "doubled in mail" {
		t.Fatalf("want the refusal and the mail before it, got %+v", checks)
	}
	wantAll(t, checks[0].Violations[0].What, "the two differ in try")
}
