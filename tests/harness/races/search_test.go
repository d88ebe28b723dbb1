//go:build fencepost_integration && race && linux

package races

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

func TestWhatProcessesRecordForChecksIsNoRace(t *testing.T) {
	twins.Passes(t, func(w *simtest.World) {
		count, byName, log := 0, map[int]int{}, []int(nil)
		w.Serve("bank", http.HandlerFunc(func(http.ResponseWriter, *http.Request) { count++ }))
		for _, name := range []string{"a", "b"} {
			w.Go(name, func(context.Context, *simtest.Process) error {
				inPackage++ // of two processes
				twice(func() {
					for i := range 20 {
						byName[i]++
						log = append(log, i)
					}
					_ = get("http://bank/")
					count++
				})
				return nil
			})
		}
		w.Until(func() bool { return count >= 4 })
		w.Always("the records agree", func() error { _ = byName[len(log)]; return nil })
	})
}

func TestMemoryThatIsReusedHasNoHistory(t *testing.T) {
	fill := func() {
		for range 2000 {
			kept = append(kept[:0], new([4]int))
			kept[0][1]++
		}
	}
	races := racesOf(t, 1, app(func(*simtest.Process, string) {
		together(fill, func() {
			time.Sleep(time.Second)
			runtime.GC()
			for range 2000 {
				escape(new([4]int))[1]++
			}
		})
	}))
	if races != nil {
		t.Error(races)
	}
}

var kept []*[4]int

var escape = func(p *[4]int) *[4]int { return p }

func TestAnAcceptedRaceHidesNoOther(t *testing.T) {
	world := func(second bool) func(*simtest.World) {
		return app(func(*simtest.Process, string) {
			a, b, g := 0, 0, guarded(!second)
			twice(func() { accepted(&a) })
			twice(func() { g(func() { b++ }) })
			_ = get("http://bank/")
		})
	}
	accept := []simtest.Finding{{Invariant: noRace, Message: "races.accepted", Reason: "it is a statistic"}}
	for second, want := range map[bool]int{false: 0, true: 1} {
		report, err := simtest.Explore(simtest.Options{Accept: accept, Runs: 5}, world(second))
		if err != nil || len(report.Failures) != want || !second && report.Accepted[0].Runs < 5 {
			t.Fatal(err, report)
		}
	}
}

func TestAGivenPlanShowsEachRaceAndNamesAnAcceptedOne(t *testing.T) {
	world := app(func(*simtest.Process, string) {
		a, b := 0, 0
		twice(func() { accepted(&a) })
		twice(func() { b++ })
	})
	check := &twins.Recorder{TB: t}
	if simtest.Check(check, simtest.Options{Plan: "\n"}, world); strings.Count(check.Errors.String(), "✗ DATA RACE") != 2 {
		t.Error(&check.Errors)
	}
	accept := []simtest.Finding{{Invariant: noRace, Message: "races.accepted", Reason: "it is a statistic"}}
	report, err := simtest.Explore(simtest.Options{Plan: "\n", Accept: accept}, world)
	if err != nil || len(report.Failures) != 1 || len(report.Accepted) != 1 {
		t.Error(err, report)
	}
}

func accepted(n *int) { *n++ }

func TestAStackHasInlinedCallersAndTheCallThatStartedIt(t *testing.T) {
	races := racesOf(t, 1, app(func(*simtest.Process, string) {
		n, group := 0, new(sync.WaitGroup)
		group.Go(func() { accepted(&n) })
		group.Go(func() { accepted(&n) })
		group.Wait()
	}))
	stack := regexp.MustCompile(`races.accepted\n +(search_test.go:\d+) .*\n +started at (search_test.go:\d+)`)
	stacks := stack.FindAllStringSubmatch(fmt.Sprint(races), -1)
	if len(stacks) != 2 || stacks[0][1] != stacks[0][2] || stacks[1][1] != stacks[1][2] || stacks[0][1] == stacks[1][1] {
		t.Error(races)
	}
}

func TestKeepGoingListsARaceOnceWhateverItsFault(t *testing.T) {
	report, err := simtest.Explore(simtest.Options{KeepGoing: true, Budget: time.Hour}, errorPath(false))
	if err != nil || len(report.Failures) != 1 {
		t.Fatal(err, report)
	}
}

func TestTheTimelineShowsWhenARaceHappens(t *testing.T) {
	check := &twins.Recorder{TB: t}
	simtest.Check(check, simtest.Options{Plan: "\n"}, app(func(p *simtest.Process, _ string) {
		n := 0
		for i := range 300 { // more than a timeline shows
			if p.Note(fmt.Sprintf("note %c%c", 'a'+i/26, 'a'+i%26)); i == 100 {
				twice(func() { time.Sleep(time.Second); n++ })
				time.Sleep(time.Second)
			}
		}
	}))
	want := regexp.MustCompile(`note dw\n +2\.000 s +\d+ +app +✗ DATA RACE: search_test.go:\d+ races with .*\n.* note dx\n`)
	if !want.MatchString(check.Errors.String()) {
		t.Error(&check.Errors)
	}
}
