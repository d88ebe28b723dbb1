package simtest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
)

const delivered = "every message is delivered"

// twoBugs ignores the errors of two calls. Both break the same invariant with the same words.
func twoBugs(w *World) {
	got := map[string]bool{}
	for _, host := range []string{"mail", "sms"} {
		w.Serve(host, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { got[host] = true }))
	}
	w.Go("notifier", func(_ context.Context, p *Process) error {
		_, _ = post(p, "mail"), post(p, "sms")
		return nil
	})
	w.Finally(delivered, func() error {
		if len(got) < 2 {
			return errors.New("one is lost")
		}
		return nil
	})
}

var noPartitions = []faults.Kind{faults.Partition, faults.CutLink, faults.CutOutbound}

func causes(report *Report) (points []string) {
	for _, failure := range report.Failures {
		for _, fault := range failure.Shrink().Outcome.Plan.Faults {
			points = append(points, fault.Point)
		}
	}
	slices.Sort(points)
	return points
}

func TestKeepGoingListsEachCauseOnce(t *testing.T) {
	for _, strategy := range []Strategy{"", Swarm} {
		report := mustExplore(t, Options{KeepGoing: true, Strategy: strategy, Without: noPartitions}, twoBugs)
		if got := causes(report); !slices.Equal(got, []string{"http.mail", "http.sms"}) {
			t.Errorf("%q: %q", strategy, got)
		}
	}
}

func TestABugWithManyCausesLeavesRoomForAnother(t *testing.T) {
	const hosts, receipt = 15, "the receipt is sent"
	report := mustExplore(t, Options{KeepGoing: true, Without: noPartitions}, func(w *World) {
		got := map[int]bool{}
		for i := range hosts + 1 {
			w.Serve(fmt.Sprint("host", i), http.HandlerFunc(func(http.ResponseWriter, *http.Request) { got[i] = true }))
		}
		w.Go("notifier", func(_ context.Context, p *Process) error {
			for i := range hosts + 1 {
				_ = post(p, fmt.Sprint("host", i))
			}
			return nil
		})
		for i := range hosts + 1 {
			w.Finally(map[bool]string{true: delivered, false: receipt}[i < hosts], func() error {
				if !got[i] {
					return errors.New("one is lost")
				}
				return nil
			})
		}
	})
	found := map[string]int{}
	for _, failure := range report.Failures {
		found[failure.Violation.Property]++
	}
	if found[receipt] != 1 || found[delivered] < maxCauses || found[delivered] >= 10 {
		t.Errorf("found %v; want the receipt once, and a few lost messages", found)
	}
}

func TestAnAcceptedFindingDoesNotHideAnother(t *testing.T) {
	mail := Finding{Invariant: delivered, Point: "http.ma*", Reason: "mail is best effort"}
	for _, strategy := range []Strategy{"", Swarm} {
		report := mustExplore(t, Options{Accept: []Finding{mail}, Strategy: strategy, Without: noPartitions}, twoBugs)
		if got := slices.Compact(causes(report)); !slices.Equal(got, []string{"http.sms"}) {
			t.Errorf("%q: %q", strategy, got)
		}
	}
}

// logRecorder is a testing.TB that records what a Check says.
type logRecorder struct {
	testing.TB
	log, errors strings.Builder
}

func (r *logRecorder) Log(text ...any)   { fmt.Fprintln(&r.log, text...) }
func (r *logRecorder) Error(text ...any) { fmt.Fprintln(&r.errors, text...) }

func TestAcceptedFindingsStayVisibleAndAreReportedWhenGone(t *testing.T) {
	options := Options{Without: noPartitions, Runs: 10, Accept: []Finding{
		{Invariant: delivered, Point: "http.mail", Reason: "mail is best effort"},
		{Invariant: delivered, Point: "http.sms", Reason: "so is SMS"},
		{Invariant: delivered, Fault: faults.Crash, Reason: "fixed long ago"},
	}}
	test := &logRecorder{TB: t}
	Check(test, options, twoBugs)
	for _, want := range []string{`Point: "http.mail"}: mail is best effort`, `is gone, so remove it from Options.Accept: {Invariant: "` + delivered + `", Fault: "crash"}`} {
		if !strings.Contains(test.log.String(), want) || test.errors.Len() > 0 {
			t.Errorf("want %s in:\n%s%s", want, &test.log, &test.errors)
		}
	}
	options.Plan = "fault lose-request point=http.mail"
	if len(mustExplore(t, options, twoBugs).Failures) == 0 {
		t.Error("a given plan must show its failure")
	}
}

func TestKeepGoingShowsHowToAcceptEachFinding(t *testing.T) {
	test := &logRecorder{TB: t}
	Check(test, Options{KeepGoing: true, Without: noPartitions, Runs: NoRuns}, twoBugs)
	for _, host := range []string{"mail", "sms"} {
		if want := fmt.Sprintf(`{{Invariant: %q, Point: "http.%s", Reason: `, delivered, host); !strings.Contains(test.errors.String(), want) {
			t.Errorf("want %s in:\n%s", want, &test.errors)
		}
	}
}

func TestAFindingNeedsACauseAndAReason(t *testing.T) {
	for want, finding := range map[string]Finding{
		"Reason must say":       {Invariant: delivered, Point: "http.sms"},
		"accept every":          {Invariant: delivered, Reason: "why not"},
		"Invariant must not":    {Point: "http.sms", Reason: "why not"},
		`"crush" is not a kind`: {Invariant: delivered, Fault: "crush", Reason: "why not"},
	} {
		if _, err := Explore(Options{Accept: []Finding{finding}}, twoBugs); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("want %s; got %v", want, err)
		}
	}
}

func TestAnAcceptedSourceLineMatchesOnlyWhole(t *testing.T) {
	const text = "client_stats.go:61 races with pool.go:8, in (app)"
	for part, want := range map[string]bool{
		"": true, "aces wi": true, "(app)": true, "stats.go": true, "client_stats.go:61": true, "with pool.go:8,": true,
		"client_stats.go:6": false, "stats.go:61": false, "ool.go:8": false, "pool.go:88": false, "\xff": false,
	} {
		if mentions(text, part) != want {
			t.Errorf("%q: want %t", part, want)
		}
	}
}
