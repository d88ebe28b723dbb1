package outline

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/window"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed/observedtest"
)

type request = observedtest.Request

var (
	reads   = observedtest.Reads
	writes  = observedtest.Writes
	updates = observedtest.Updates
)

func outlineOf(flow ...request) Outline { return Of(observedtest.Run(flow...), time.Minute) }

func TestAStepOwnsTheCallsUpToTheNextStep(t *testing.T) {
	o := outlineOf(
		request{Route: "POST /order", Handling: slices.Concat(reads("stock"), writes("jobs")), Background: writes("mails")},
		request{Route: "POST /pay", Handling: writes("payments")},
	)
	order := o.Steps[0]
	if got := TouchedBy(order.Handling); !maps.Equal(got, Touched{"stock": false, "jobs": true}) {
		t.Errorf("the handling touches %v", got)
	}
	if got := TouchedBy(order.Background); !maps.Equal(got, Touched{"mails": true}) {
		t.Errorf("the background touches %v", got)
	}
}

func TestLagEndsOnePollAfterTheLastChange(t *testing.T) {
	work := slices.Concat(reads("jobs"), writes("mails"), reads("jobs")) // the change comes after 2 s
	for period, want := range map[time.Duration]time.Duration{
		0:               2 * time.Second,
		5 * time.Second: 7 * time.Second,
		time.Hour:       time.Minute, // which is the recovery time
	} {
		work[0].Period = period
		if got := outlineOf(request{Route: "POST /order", Background: work}).Steps[0].Lag; got != want {
			t.Errorf("with a poll every %v: got %v, want %v", period, got, want)
		}
	}
}

func TestNeighboursRaceIfOneWritesWhatTheOtherTouches(t *testing.T) {
	const id = `{"id": "k7"}`
	for _, c := range []struct {
		name        string
		held, rival request
		races       bool
	}{
		{"a write and a read", request{Handling: writes("a")}, request{Handling: reads("a")}, true},
		{"two reads", request{Handling: reads("a")}, request{Handling: reads("a")}, false},
		{"two tables", request{Handling: writes("a")}, request{Handling: writes("b")}, false},
		{"an unknown table", request{Handling: writes(window.AnyObject)}, request{Handling: reads("b")}, true},
		{"files", request{Handling: writes(window.Files)}, request{Handling: writes(window.Files)}, false},
		{"the rival's background", request{Handling: reads("a")}, request{Background: writes("a")}, true},
		{"the rival needs the answer", request{Reply: id, Handling: writes("a")}, request{Body: id, Handling: writes("a")}, false},
		{"the answer echoes the request", request{Body: id, Reply: id, Handling: writes("a")}, request{Body: id, Handling: writes("a")}, true},
		{"work after a needed answer", request{Reply: id, Background: writes("a")}, request{Body: id, Handling: writes("a")}, true},
	} {
		if got := outlineOf(c.held, c.rival).Races(true); (len(got) == 1) != c.races {
			t.Errorf("%s: got %d races", c.name, len(got))
		}
	}
}

func TestNoRaceSpansALongSleep(t *testing.T) {
	step := request{Route: "POST /renew", Handling: updates("plans")}
	run := observedtest.Run(step, step)
	run.Pauses = []observed.Pause{{Steps: 1, Ends: time.Time{}.Add(run.Steps[1].Released().Time)}}
	o := Of(run, time.Minute)
	if got := o.Races(true); len(got) > 0 {
		t.Errorf("got the races %v", got)
	}
	wantMeetings(t, o.FurtherRaces(nil), meetings{"POST /renew during POST /renew": nil})
}

// meetings has the Meetings of each race, by its name.
type meetings = map[string][]Meeting

func wantMeetings(t *testing.T, races []Race, want meetings) {
	t.Helper()
	got := meetings{}
	for _, r := range races {
		got[r.String()] = append(got[r.String()], r.Meetings...)
	}
	if !maps.EqualFunc(got, want, slices.Equal) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestDistantStepsMeetWhereNoAnswerIsMissing(t *testing.T) {
	const laterIsRival, earlierIsRival = "POST /c during POST /a", "POST /a during POST /c"
	for _, c := range []struct {
		name, bodyOfB, bodyOfC string
		want                   meetings
	}{
		{"independent", "", "", meetings{laterIsRival: {AtLater, AtEarlier}, earlierIsRival: {AtLater, AtEarlier}}},
		{"b needs a", "from-a", "", meetings{laterIsRival: {AtEarlier}, earlierIsRival: {AtEarlier}}},
		{"c needs b", "", "from-b", meetings{laterIsRival: {AtLater}, earlierIsRival: {AtLater}}},
		{"c needs a", "", "from-a", meetings{laterIsRival: nil}},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := outlineOf(
				request{Route: "POST /a", Reply: "from-a", Handling: updates("stock")},
				request{Route: "POST /b", Body: c.bodyOfB, Reply: "from-b", Handling: updates("users")},
				request{Route: "POST /c", Body: c.bodyOfC, Handling: updates("stock")},
			)
			wantMeetings(t, o.FurtherRaces(nil), c.want)
		})
	}
}

func TestOnlyAReadThatWritesIsRaced(t *testing.T) {
	edit := request{Route: "PUT /price", Handling: writes("prices")} // one call has no window for a rival
	read := request{Route: "GET /price", Handling: slices.Concat(reads("cache"), reads("prices"))}
	wantMeetings(t, outlineOf(edit, read).FurtherRaces(nil), nil)

	read.Handling = append(read.Handling, writes("cache")...)
	wantMeetings(t, outlineOf(edit, read).FurtherRaces(nil), meetings{
		"PUT /price during GET /price": {AtEarlier},
		"GET /price during GET /price": {AtEarlier},
	})
}

func TestOnlyADeclaredWebhookComesBeforeTheAnswer(t *testing.T) {
	const charge = `{"id": "81734455"}`
	o := outlineOf(
		request{Route: "POST /pay", HostReply: charge, Handling: updates("orders")},
		request{Route: "POST /hook", Body: charge, Handling: updates("orders")},
	)
	_, likely := o.PossibleWebhooks()
	if !slices.Equal(likely, []string{"POST /hook"}) {
		t.Errorf("the likely webhooks are %q", likely)
	}
	wantMeetings(t, o.FurtherRaces(nil), meetings{"POST /hook during POST /pay": nil})
	wantMeetings(t, o.FurtherRaces(likely), meetings{"POST /hook during POST /pay": {AtEarlier}})
}
