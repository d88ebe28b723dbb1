package crashtable

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

func TestLabelIsOKOnlyIfEveryPlanHasRun(t *testing.T) {
	for _, c := range []struct {
		cell         Cell
		label, class string
	}{
		{Cell{Plans: 2, Runs: 2, Recovery: 6 * time.Second}, "ok 6s", "ok"},
		{Cell{Fault: noFault, Plans: 1, Runs: 1}, "ok", "ok"},
		{Cell{}, "-", "unchecked"},
		{Cell{Excluded: true}, "off", "unchecked"},
		{Cell{Plans: 2}, "not run", "unchecked"},
		{Cell{Plans: 2, Runs: 1}, "partial", "unchecked"},
		{Cell{Plans: 2, Runs: 2, Excluded: true}, "partial", "unchecked"},
		{Cell{Plans: 1, Runs: 1, Usual: true}, "same 0s", "harm"},
		{Cell{Plans: 1, Runs: 1, Outcome: history.Twice}, "twice 0s", "harm"},
		{Cell{Plans: 1, Runs: 1, Outcome: history.Lost, Invariant: "i", Accepted: true}, "lost*", "harm"},
		{Cell{Plans: 2, Runs: 1, Outcome: history.Lost, Invariant: "i"}, "LOST", "broken"},
	} {
		if c.cell.Label() != c.label || c.cell.Class() != c.class {
			t.Errorf("%+v: got %q and %q, want %q and %q", c.cell, c.cell.Label(), c.cell.Class(), c.label, c.class)
		}
	}
}

func TestVerdictShowsWhatTheFaultAdds(t *testing.T) {
	twice, overlap := Harm{Outcome: history.Twice}, Harm{Outcome: history.Overlap}
	accepted, broken := Harm{Outcome: history.Lost, Invariant: "ends"}, Harm{Outcome: history.Extra, Invariant: "bounded"}
	for name, c := range map[string]struct {
		harms, usual    []Harm
		want            Harm
		accepted, again bool
	}{
		"the worst":                      {harms: []Harm{twice, overlap}, want: overlap},
		"a lesser harm that is new":      {harms: []Harm{twice, overlap}, usual: []Harm{overlap}, want: twice, again: true},
		"nothing new":                    {harms: []Harm{overlap}, usual: []Harm{overlap}, again: true},
		"an accepted violation":          {harms: []Harm{twice, accepted}, want: accepted, accepted: true},
		"a failure above accepted harms": {harms: []Harm{accepted, broken}, want: broken},
	} {
		v := (&Run{Harms: c.harms, Facts: history.Facts{History: &history.History{}}}).Verdict(Trial{}, []string{broken.Invariant}, c.usual)
		if v.Harm.Outcome != c.want.Outcome || v.Accepted != c.accepted || v.Usual != c.again {
			t.Errorf("%s: got %+v", name, v)
		}
	}
}

func TestCellHasThePlanOfItsWorstRun(t *testing.T) {
	trial := func(span time.Duration) Trial {
		return Trial{Scene: "backlog", Faults: []faults.Fault{{Kind: faults.Freeze, Process: "w", Point: "time.1s", Position: faults.Before, Occurrence: 1, Span: span}}}
	}
	var cell Cell
	Fill(&cell, []Verdict{
		{Trial: trial(time.Second), Recovery: time.Minute},
		{Trial: trial(2 * time.Second), Harm: Harm{Outcome: history.Twice}},
		{Trial: trial(3 * time.Second), Harm: Harm{Outcome: history.Twice}, Recovery: time.Second},
	})
	plan, err := faults.Parse(cell.Plan)
	if err != nil || plan.String() != trial(3*time.Second).Plan().String() || cell.Recovery != time.Minute || cell.Runs != 3 {
		t.Errorf("got %+v, %v", cell, err)
	}
}

func TestClaimIsCheckedOnlyIfARunExercisesIt(t *testing.T) {
	var g Guarantees
	g.Add(true, "Recovery: 1s")
	g.Add(false, "Delays")
	g.AddChecked(true, "Fencing", "fenced", "a stale worker")
	g.AddChecked(true, "Drain: 2s", "drains", "SIGTERM")
	subject := Subject{Guarantees: g}
	got := subject.Claims([]Verdict{{}, {exercised: map[string]bool{"drains": true}}})
	if want := []TableClaim{{"Recovery: 1s", ""}, {"Fencing", "a stale worker"}, {"Drain: 2s", ""}}; !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}

// recording builds the fault-free run of a scene, in which "worker" calls an outside host.
type recording struct {
	Baseline
	counts map[string]int
}

func record(scene string, windows ...string) *recording {
	j := &journal.Journal{Processes: []string{"worker"}, Events: []journal.Event{{}}}
	return &recording{Baseline{Scene: Scene{Name: scene, Windows: windows}, Journal: j}, map[string]int{}}
}

func (r *recording) at(now time.Duration) Moment {
	r.Journal.Events = append(r.Journal.Events, journal.Event{Time: now})
	return Moment{Event: len(r.Journal.Events) - 1, Time: now}
}

func (r *recording) call(now time.Duration, host string) {
	point := "http." + host
	r.counts[point]++
	site := injection.SiteAt(search.Visit{Process: "worker", Point: point, Occurrence: r.counts[point]}, now)
	site.Call = true
	site.Event = r.at(now).Event
	r.Sites = append(r.Sites, site)
}

// oneJob polls, claims a job at 1 s, acknowledges it at 2 s, and polls on.
func oneJob(scene string) Baseline {
	r := record(scene, "claimed", "done")
	began := r.at(0)
	r.call(500*time.Millisecond, "poll")
	r.call(time.Second, "claim")
	started := r.at(time.Second)
	ended := r.at(2 * time.Second)
	r.call(2*time.Second, "ack")
	r.call(2500*time.Millisecond, "poll")
	idle := r.at(3 * time.Second)
	r.call(3500*time.Millisecond, "poll")
	r.Spans = []Span{
		{Window: "claimed", Shape: Leading, Process: "worker", From: began, To: started},
		{Window: "done", Shape: Trailing, Process: "worker", From: ended, To: idle},
		{Shape: Idle, From: idle, To: r.at(4 * time.Second)},
	}
	return r.Baseline
}

func plan(permits func(faults.Fault, search.Site) bool, baselines ...Baseline) (*Table, []Plan) {
	subject := &Subject{Rules: history.Rules{Recovery: 8 * time.Second}, Workers: [][]string{{"worker", "rival"}}}
	for _, b := range baselines {
		subject.Scenes = append(subject.Scenes, b.Scene)
	}
	nowhere := func(faults.Kind, search.Site) bool { return false }
	p := NewPlanner(subject, Scope{Permits: permits, Applies: nowhere, ClockSkew: time.Minute}, baselines, Recovery{})
	return p.Table, p.Plans
}

func permitAll(faults.Fault, search.Site) bool { return true }

func plansOf(table *Table, plans []Plan, window, column string) []string {
	var texts []string
	for _, p := range plans {
		if p.Cell == table.index(window, column) {
			texts = append(texts, strings.Join(strings.Fields(p.Plan().String()), " "))
		}
	}
	return texts
}

func TestEachWindowGetsItsOwnCallsOnce(t *testing.T) {
	table, plans := plan(permitAll, oneJob("first"), oneJob("second"))
	for cell, want := range map[[2]string][]string{
		{"claimed", noFault}: {"scene first", "scene second"},
		{"claimed", freeze}:  {"fault freeze process=worker point=http.claim position=unanswered occurrence=1 span=10s scene first"},
		{"claimed", hang}:    {"fault stall process=worker point=http.claim position=before occurrence=1 span=forever scene first"},
		{"done", noRestart}:  {"fault crash process=worker point=http.ack position=before occurrence=1 scene first"},
		{"done", failover}:   nil,
	} {
		if got := plansOf(table, plans, cell[0], cell[1]); !slices.Equal(got, want) || table.Cell(cell[0], cell[1]).Plans != len(want) {
			t.Errorf("%s: got %q, want %q", cell, got, want)
		}
	}
}

func TestExcludedAndFailedPlansLeaveTheirMark(t *testing.T) {
	failed := record("broken", "delayed").Baseline
	failed.Failed = true
	table, _ := plan(func(f faults.Fault, _ search.Site) bool { return f.Kind != faults.Freeze }, oneJob("first"), failed)
	if off, notRun := table.Cell("claimed", freeze).Label(), table.Cell("delayed", crash).Label(); off != "off" || notRun != "not run" {
		t.Errorf("got %q and %q", off, notRun)
	}
}

func TestHungCallIsFollowedUpByAStallThatEndsAtTheMoment(t *testing.T) {
	table, plans := plan(permitAll, oneJob("first"))
	hung := plans[slices.IndexFunc(plans, func(p Plan) bool { return p.Cell == table.index("done", hang) })]
	if _, ok := table.FollowUp(hung, Verdict{}); ok {
		t.Error("a run without a moment has a follow-up")
	}
	run := Run{Facts: history.Facts{History: &history.History{}}}
	for _, run.Now = range []time.Duration{5 * time.Second, 7 * time.Second} {
		run.endNow(history.Interval{From: Moment{Time: 2 * time.Second}})
	}
	next, ok := table.FollowUp(hung, run.Verdict(hung.Trial, nil, nil))
	if !ok || next.Faults[0].Span != 3*time.Second+history.JustAfter || next.Cell != table.index("done", stall) || table.Cells[next.Cell].Plans != 2 {
		t.Errorf("got %+v, in %+v", next, table.Cells[next.Cell])
	}
}

func TestGrammarListsEachSmallWorkloadOnceAndReadsItsOwnPlans(t *testing.T) {
	g := Grammar{Name: "send", Fields: []Field{{Name: "to", Small: 1, Most: 1, Relative: true}, {Name: "size", Most: 9}}}
	var got []string
	for _, workload := range g.Small() {
		ops, err := g.parse(workload)
		if err != nil {
			t.Fatal(err)
		}
		var text string
		for _, op := range ops {
			text += fmt.Sprint(op["to"] + op["size"])
		}
		got = append(got, text)
	}
	if want := []string{"9", "0", "00", "000", "01", "001", "010", "011"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	for number := range 50 {
		plan, err := faults.Parse(g.Random(search.Seeded(1, number)).String())
		if ops, invalid := g.parse(plan.Workload); err != nil || invalid != nil || len(ops) < 2 {
			t.Fatal(plan, err, invalid)
		}
	}
}
