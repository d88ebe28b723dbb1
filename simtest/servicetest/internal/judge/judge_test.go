package judge

// The judge on written observations. No test here runs a program.

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

const inOrder scene.ID = "in order"

// run returns an observation whose steps were accepted one after the other. A row is written as its
// table, a space, and its JSON.
func run(steps []string, rows ...string) *observed.Observation {
	o := &observed.Observation{}
	for i, name := range steps {
		sent := observed.Copy{Submitted: history.Moment{Event: 10 * i}, Answered: history.Moment{Event: 10*i + 5}, IsDone: true, IsAccepted: true}
		step := observed.Step{Name: name, Copies: []observed.Copy{sent}, Answer: outcome.Answer{IsAccepted: true}}
		o.Steps = append(o.Steps, step)
		o.State.Records = append(o.State.Records, step.Answer.Record(name))
	}
	for _, row := range rows {
		table, values, _ := strings.Cut(row, " ")
		o.State.Records = append(o.State.Records, state.Record{Kind: state.Row, Source: table, Values: []state.Value{{Text: values}}})
	}
	return o
}

func reference(id scene.ID, plain *observed.Observation, order ...int) *Reference {
	return &Reference{ID: id, Order: order, Plain: plain, Samples: []outcome.Sample{{Listing: plain.State}}}
}

func libraryOf(references ...*Reference) *Library {
	l := &Library{}
	l.Form = l.Learn(nil, references...)
	l.VersionsForm = l.Form
	return l
}

func wantKinds(t *testing.T, got outcome.Outcome, want ...outcome.Kind) {
	t.Helper()
	if !slices.EqualFunc(got, want, func(d outcome.Difference, kind outcome.Kind) bool { return d.Kind == kind }) {
		t.Errorf("got %q, want the kinds %v", got.Line(), want)
	}
}

var (
	pay       = []string{"pay"}
	payCancel = []string{"pay", "cancel"}
	anyOrder  = scene.References{AnyOf: inOrder}
)

const paid, cancelled, parcel = `orders {"id": 1, "status": "paid"}`, `orders {"id": 1, "status": "cancelled"}`, `parcels {"id": 1}`

func TestStateIsComparedWithItsReference(t *testing.T) {
	l := libraryOf(reference(inOrder, run(pay, paid, parcel)))
	end := func(rows ...string) outcome.Outcome {
		return l.Judge(run(pay, rows...), anyOrder, Control{}).End
	}
	wantKinds(t, end(parcel, paid))
	wantKinds(t, end(paid), outcome.Lacks)
	wantKinds(t, end(cancelled, parcel, parcel), outcome.Repeats, outcome.OtherWord)
}

func TestAnotherOrderCountsOnlyIfTheStepsOverlap(t *testing.T) {
	l := libraryOf(reference(inOrder, run(payCancel, cancelled), 0, 1), reference(inOrder, run(payCancel, paid), 1, 0))
	got := run(payCancel, paid)
	wantKinds(t, l.Judge(got, anyOrder, Control{}).End, outcome.OtherWord)
	got.Steps[0].Copies[0].Answered.Event = 20
	wantKinds(t, l.Judge(got, anyOrder, Control{}).End)
}

func TestFailedFlowDoesNotLackTheWorkOfLaterSteps(t *testing.T) {
	whole := run(payCancel, cancelled, parcel)
	whole.Between = map[int]outcome.Listing{1: run(pay, paid).State}
	l := libraryOf(reference(inOrder, whole))
	l.FlowSteps = 2
	got := run(pay, paid)
	got.Flow = &observed.Failure{Kind: outcome.FlowFails, Subject: "pay", Text: "flow_test.go:7: wrong balance 12"}
	if line := l.Judge(got, anyOrder, Control{}).End.Line(); line != `the flow fails with "wrong balance" after pay` {
		t.Error(line)
	}
}

func TestRunWithoutReferenceOrStateIsNotJudged(t *testing.T) {
	unreadable := &observed.Observation{Unreadable: state.ErrTooLarge}
	for want, got := range map[error]*observed.Observation{errNoReference: run(pay), state.ErrTooLarge: unreadable} {
		if j := libraryOf().Judge(got, anyOrder, Control{}); !errors.Is(j.Unjudged, want) {
			t.Errorf("got %+v, want %v", j, want)
		}
	}
}

func TestCourseShowsWhatTheStateDoesNot(t *testing.T) {
	l := libraryOf(reference(inOrder, run(pay, paid)), reference("twice", run(pay, paid)))
	want := scene.References{AnyOf: inOrder, Repeats: []scene.ID{"twice"}}
	got := run(pay, paid)
	got.Steps[0].Copies = append(got.Steps[0].Copies, observed.Copy{IsAccepted: true, RefusedAt: 2 * time.Minute})
	got.ReusedKeys = []observed.ReusedKey{{Source: "POST bank.example/charge"}}
	course := func(after observed.Disturbance) outcome.Outcome {
		got.Disturbance = after
		return slices.Concat(l.Judge(got, want, Control{}).Course...)
	}
	wantKinds(t, course(observed.Disturbance{}), outcome.AcceptedTwice, outcome.ReusesKey)
	wantKinds(t, course(observed.Disturbance{IsRealFault: true, Over: time.Second}), outcome.ReusesKey, outcome.RefusedForLong)
	wantKinds(t, course(observed.Disturbance{IsRealFault: true, Over: time.Second, HitsProcess: true}), outcome.ReusesKey)
}

func TestDeployIsBlamedOnlyForWhatItsControlLacks(t *testing.T) {
	l := libraryOf(reference("old", run(pay, paid, parcel)), reference("new", run(pay, cancelled, parcel)))
	mixture := scene.Mixture{Alone: []scene.ID{"old", "new"}, Unchanged: "old"}
	deploy := scene.References{Mixture: new(mixture)}
	mixture.IsControl = true
	judge := func(got, control *observed.Observation) Judgement {
		return l.Judge(got, deploy, Control{Control: history.Control{Restart: l.Judge(control, scene.References{Mixture: &mixture}, Control{}).Restart}})
	}
	whole, lossy := run(pay, paid, parcel), run(pay, paid)
	wantKinds(t, judge(run(pay, cancelled, parcel), whole).End)
	wantKinds(t, judge(lossy, whole).End, outcome.Lacks)
	wantKinds(t, judge(lossy, lossy).End)
	wantKinds(t, judge(lossy, lossy).Excused, outcome.Lacks)

	refused := run(pay)
	refused.Steps[0].Answer = outcome.Answer{Refusal: 400}
	refused.Steps[0].Error = "status 400"
	wantKinds(t, judge(refused, whole).End, outcome.OtherAnswer)
}

func TestVersionsExemptOnlyTheRecordsInWhichTheyDiffer(t *testing.T) {
	const ask, other, reply = `tasks {"id": "ask", "kind": "mail"}`, `tasks {"id": "other", "kind": "call"}`, `tasks {"id": "reply", "kind": "mail"}`
	l := libraryOf(reference("old", run(pay, ask)), reference("new", run(pay, ask, other)))
	end := func(rows ...string) outcome.Outcome {
		return l.Judge(run(pay, rows...), scene.References{Mixture: &scene.Mixture{Alone: []scene.ID{"old", "new"}, Unchanged: "old"}}, Control{}).End
	}
	wantKinds(t, end(ask))
	wantKinds(t, end(ask, other))
	wantKinds(t, end(ask, other, reply), outcome.HasAnother)
	wantKinds(t, end(other), outcome.Lacks)
	wantKinds(t, end(`tasks {"id": "ask", "kind": "call"}`, other), outcome.OtherWord)

	l.Usual("old").Plain.Before = run(nil, ask).State // as in a log of migrations
	wantKinds(t, end(ask, other, reply))
}

func TestDeployThatReusesAKeyHasAnOutcome(t *testing.T) {
	l := libraryOf(reference("old", run(pay, paid)), reference("new", run(pay, paid)))
	got := run(pay, paid)
	got.ReusedKeys = []observed.ReusedKey{{Source: "POST bank.example/charge"}}
	deploy := scene.References{Mixture: &scene.Mixture{Alone: []scene.ID{"old", "new"}, Unchanged: "old"}}
	wantKinds(t, l.Judge(got, deploy, Control{}).End, outcome.ReusesKey)
}

func TestDelayExplainsOnlyARunWhoseClientWasToldTheSame(t *testing.T) {
	l := libraryOf(reference(inOrder, run(pay, `orders {"id": 1}`, `mails {"id": 1}`)))
	told := func(answer outcome.Answer, rows ...string) outcome.Outcome {
		got := run(nil, rows...)
		got.Steps = run(pay).Steps
		got.State.Records = append(got.State.Records, answer.Record("pay"))
		return l.Judge(got, anyOrder, Control{}).End
	}
	expired := told(outcome.Answer{Refusal: 401}, `mails {"id": 1}`)
	if got := OfDelay(told(outcome.Answer{Refusal: 401}), expired); len(got) != 2 || !slices.Equal(got, expired.Clauses()) {
		t.Errorf("the delay explains %q, want %q", got, expired.Clauses())
	}
	if got := OfDelay(told(outcome.Answer{}, `mails {"id": 1}`), expired); got != nil {
		t.Errorf("the delay explains %q of a step that never succeeds", got)
	}
}

func TestStatusThatOnlyStandsForAnErrorIsExplained(t *testing.T) {
	l := libraryOf(reference(inOrder, run(pay)))
	diffWith := func(onTheWire int) string {
		got := run(pay)
		step := &got.Steps[0]
		step.Answer = outcome.Answer{Refusal: 401}
		step.Reply.Status = onTheWire
		step.Error = `status 401 "no session"`
		got.State.Records[0] = step.Answer.Record("pay")
		return strings.Join(l.Judge(got, anyOrder, Control{}).End.Diff(), "\n")
	}
	if diff := diffWith(200); !strings.Contains(diff, `an HTTP 200 with an error, which counts as status 401 "no session"`) {
		t.Errorf("an error of GraphQL is told as %q", diff)
	}
	if diff := diffWith(401); diff != "" {
		t.Errorf("a plain refusal is told as %q", diff)
	}
}

func TestDeployMustKeepTheAnswersThatBothVersionsGive(t *testing.T) {
	reading := func(body, row string) *observed.Observation {
		o := run(pay, row)
		o.Reads = []observed.Step{{Route: "GET /orders", Reply: history.Reply{Status: 200, Body: body}}}
		return o
	}
	l := libraryOf(reference("old", reading(`{"count": 1, "api": 1}`, paid)), reference("new", reading(`{"count": 1, "api": 2}`, cancelled)))
	deploy := scene.References{Mixture: &scene.Mixture{Alone: []scene.ID{"old", "new"}, Unchanged: "old"}}
	wantKinds(t, l.Judge(reading(`{"count": 1, "api": 3}`, paid), deploy, Control{}).End)
	wantKinds(t, l.Judge(reading(`{"count": 0, "api": 2}`, paid), deploy, Control{}).End, outcome.WrongAnswer)
}

func TestValueThatTheVersionsWriteDifferentlyIsStillJudged(t *testing.T) {
	points := func(n string) *observed.Observation { return run(pay, `accounts {"name": "kim", "points": `+n+`}`) }
	l := libraryOf(reference("old", points("10")), reference("new", points("15")), reference("old twice", points("20")), reference("new twice", points("30")))
	judge := func(m scene.Mixture, n string) outcome.Outcome {
		m.Unchanged = "old"
		return l.Judge(points(n), scene.References{Mixture: &m}, Control{}).End
	}
	alone := []scene.ID{"old", "new"}
	repeated := scene.Mixture{Alone: alone, Once: []scene.ID{"old", "new", "new", "old"}}
	wantKinds(t, judge(repeated, "15"))
	wantKinds(t, judge(repeated, "25"), outcome.OtherValue)
	repeated.Alone = []scene.ID{"old twice", "new twice"} // then each copy adds its version's points
	wantKinds(t, judge(repeated, "25"))

	inFlight := scene.Mixture{Alone: alone, InFlight: [][]scene.Controlled{{{Deploy: "old", Control: "old"}, {Deploy: "new", Control: "old"}}}}
	wantKinds(t, judge(inFlight, "10"))
	if got := judge(inFlight, "25"); len(got) != 1 || got[0].Tolerated != outcome.Uncompared || !slices.Equal(got[0].Names(), []string{"accounts.points"}) {
		t.Errorf("got %+v, want a field that cannot be compared", got)
	}
}
