package audit

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed/observedtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

const pay = "POST /pay"

func writes(tables ...string) (calls []observed.Call) {
	for _, table := range tables {
		call := observedtest.Writes(table)[0]
		call.Target = table
		calls = append(calls, call)
	}
	return calls
}

func journalOf(requests ...observedtest.Request) Journal {
	o := observedtest.Run(requests...)
	return Journal{Observation: o, Calls: o.Calls}
}

// paid is a run whose one step writes some tables.
func paid(tables ...string) Journal {
	return journalOf(observedtest.Request{Route: pay, Handling: writes(tables...)})
}

func refused(j Journal, step, tries int) Journal {
	s := &j.Steps[step]
	s.Answer = outcome.Answer{Refusal: 401}
	s.Copies[0].IsAccepted = false
	s.Copies[0].Tries = tries
	return j
}

// raced is a run whose held request writes some tables, and is refused. Its rival writes orders.
func raced(login string, ofLoser ...string) Journal {
	j := refused(journalOf(
		observedtest.Request{Route: pay, Body: "ada", Handling: writes(ofLoser...)},
		observedtest.Request{Route: pay, Body: "bob", Handling: writes("orders")},
	), 0, 1)
	for i := range j.Steps {
		j.Steps[i].Request.Header = map[string][]string{"Cookie": strings.Fields(login)}
	}
	j.Race = &observed.Race{Held: j.Steps[0], Rival: j.Steps[1]}
	j.Disturbance.Periods = []observed.Period{{From: j.Steps[1].Released().Time, To: 24 * time.Hour}}
	return j
}

func TestAClaimStaysOnlyIfTheJournalHasIt(t *testing.T) {
	named := func(shape outcome.Shape, effect string) outcome.Symptom {
		return outcome.Symptom{Origin: outcome.Origin{Shape: shape, Step: pay, Effect: effect}, Severity: outcome.Stuck}
	}
	classed := func(class outcome.Severity) outcome.Symptom {
		s := named(outcome.Loses, "parcels")
		s.Severity = class
		return s
	}
	ofUsers := named(outcome.Races, "orders")
	ofUsers.Origin.Rival = scene.AnotherUser
	const refusal = pay + " is refused with 401"
	for name, c := range map[string]struct {
		symptom      outcome.Symptom
		diff         string
		holds, fails Journal
		want         string
	}{
		"told success":      {classed(outcome.ToldSuccess), "", paid("orders"), refused(paid("orders"), 0, 1), "(told failure)"},
		"told failure":      {classed(outcome.Refused), "", refused(paid(), 0, 1), paid(), "(told success)"},
		"has had an effect": {named(outcome.Races, "orders"), outcome.HasHadEffect, raced("", "charges"), raced(""), "[]"},
		"repeats":           {named(outcome.Duplicates, "orders"), "", paid("orders", "orders"), paid("orders", "parcels", "parcels"), pay + " is accepted and affects orders"},
		"stops":             {named(outcome.Stops, "parcels"), "", refused(paid("orders"), 0, 2), paid("orders"), pay + " is accepted and affects parcels"},
		"halfway":           {named(outcome.Stops, "parcels"), "", refused(paid("orders"), 0, 2), refused(paid(), 0, 2), "^" + refusal},
		"a retry":           {named(outcome.Unrecorded, outcome.ARetryOf+refusal), "", refused(paid(), 0, 2), refused(paid(), 0, 1), "^" + refusal},
		"the completed":     {named(outcome.Unrecorded, outcome.ARetryOfCompleted+refusal), "", refused(paid("orders"), 0, 2), refused(paid(), 0, 2), "^" + refusal},
		"another user":      {ofUsers, "", raced(""), raced("session=1"), outcome.AVariant},
		"repeats a success": {named(outcome.Duplicates, outcome.ASuccess), "", acceptedTwice(), paid("orders"), "affects the answer"},
	} {
		ending := outcome.Ending{Outcome: outcome.Outcome{{Diff: []string{c.diff}}}, Symptoms: []outcome.Symptom{c.symptom}}
		textOf := func(e outcome.Ending) string {
			return fmt.Sprintf("^%s (%s) %q", e.Symptoms[0].Origin.Name(), e.Symptoms[0].Severity, e.Outcome[0].Diff)
		}
		usual := paid("orders", "parcels")
		if got := textOf(Run{c.holds, usual}.Correct(ending)); got != textOf(ending) {
			t.Errorf("%s: got %s for the true claim %s", name, got, textOf(ending))
		}
		if got := textOf(Run{c.fails, usual}.Correct(ending)); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s for a false claim, want %q", name, got, c.want)
		}
	}
}

func acceptedTwice() Journal {
	j := paid("orders")
	j.Steps[0].Copies = slices.Repeat(j.Steps[0].Copies, 2)
	return j
}
