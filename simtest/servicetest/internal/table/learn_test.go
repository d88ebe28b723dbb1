package table

// The flow of the tape logs in, adds 100 to a price, and halves the price.

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rows"
)

// withField returns a copy of a state, in which a field has another value.
func withField(t *testing.T, listing outcome.Listing, name, text string) outcome.Listing {
	t.Helper()
	listing.Records = slices.Clone(listing.Records)
	for i, record := range listing.Records {
		for k, value := range record.Values {
			if value.Name == name {
				listing.Records[i].Values = slices.Clone(record.Values)
				listing.Records[i].Values[k].Text = text
				return listing
			}
		}
	}
	t.Fatalf("no field %s in %v", name, listing.Records)
	return listing
}

func TestOnlyRandomIDsTimesAndIgnoredFieldsMayDiffer(t *testing.T) {
	test := shop()
	test.Ignore = []string{"redis:session.user"}
	usual := learnFromTape(t, test, nil).Library.Usual(rows.InAnyOrder)
	start := usual.Plain.State.Start
	for _, c := range []struct {
		field, text string
		isAlike     bool
	}{
		{"price", "50", true},
		{"price", "100", false},
		{"token", "Q2W3E4R5T6Y7UIOPASDFGHJKLZ", true},
		{"since", start.Add(20 * time.Second).Format(time.RFC3339), true},
		{"since", start.AddDate(0, 1, 0).Format(time.RFC3339), false},
		{"user", "bob", true},
	} {
		if usual.MayLeave(withField(t, usual.Plain.State, c.field, c.text)) != c.isAlike {
			t.Errorf("%+v: got the opposite", c)
		}
	}
}

func TestOnlyTheStepsThatShareAKeyAreRaced(t *testing.T) {
	isOther := func(name string) bool { return !strings.Contains(name, "overtake") }
	got := slices.DeleteFunc(scenesOf(learnFromTape(t, shop(), nil)), isOther)
	slices.Sort(got)
	if want := []string{"step-2-overtakes-in-step-3", "step-3-overtakes"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestARaceMayEndAsEitherOrderButLoseNoUpdate(t *testing.T) {
	l := learnerOf(t, shop(), nil)
	if err := l.learn(rows.Workload{App: l.test.App}); err != nil {
		t.Fatal(err)
	}
	for price, want := range map[string]bool{"50": true, "100": true, "0": false} {
		end := withField(t, l.usual().Plain.State, "price", price)
		mayLeave := func(o order) bool { return o.race != nil && o.MayLeave(end) }
		if slices.ContainsFunc(l.orders, mayLeave) != want {
			t.Errorf("some order leaves the price %s: want %t", price, want)
		}
	}
}

func TestRunsSkipIdleTimeOnlyIfTheyStillEndLikeTheSurvey(t *testing.T) {
	skipsIdle := func(edit func(*probe)) bool {
		table := learnFromTape(t, shop(), edit)
		return table.paceOf(table.entries[0].Scene).SkipsIdle
	}
	if !skipsIdle(nil) {
		t.Error("the runs are slow without a reason")
	}
	lateWork := func(p *probe) {
		if p.sleepsOut {
			p.State = withField(t, p.State, "price", "49")
		}
	}
	if skipsIdle(lateWork) {
		t.Error("the runs skip the time in which the survey saw work")
	}
}

func TestAFlowWithoutAnAcceptedRequestIsVacuous(t *testing.T) {
	table := learnFromTape(t, shop(), func(p *probe) {
		for i := range p.Steps {
			p.Steps[i].Answer = outcome.Answer{Refusal: 401}
		}
	})
	if !errors.Is(table.vacuous, simtest.ErrNothingHappens) {
		t.Errorf("got %v", table.vacuous)
	}
}

func TestASetupThatFailsWithoutAFaultIsInvalid(t *testing.T) {
	cause := errors.New("no such table")
	l := learnerOf(t, shop(), func(p *probe) { p.Setup = &observed.Failure{Err: cause} })
	if err := l.learn(rows.Workload{App: l.test.App}); !errors.Is(err, simtest.ErrInvalid) || !errors.Is(err, cause) {
		t.Errorf("got %v", err)
	}
}

func TestAWebhookThatTheFlowNeverSendsIsInvalid(t *testing.T) {
	test := shop()
	test.App.Webhooks = []string{"POST /paid"}
	if err := learnerOf(t, test, nil).learn(rows.Workload{App: test.App}); !errors.Is(err, simtest.ErrInvalid) {
		t.Errorf("got %v", err)
	}
}
