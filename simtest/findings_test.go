package simtest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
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

// sixteenCalls ignores the errors of its calls. The last one's loss breaks another invariant.
func sixteenCalls(w *World) {
	const hosts = 16
	got := map[int]bool{}
	for i := range hosts {
		w.Serve(fmt.Sprint("host", i), http.HandlerFunc(func(http.ResponseWriter, *http.Request) { got[i] = true }))
		w.Finally(map[bool]string{true: delivered, false: "the receipt is sent"}[i < hosts-1], func() error {
			if !got[i] {
				return About(fmt.Sprint("message-", i), fmt.Errorf("message %d is lost", i))
			}
			return nil
		})
	}
	w.Go("notifier", func(_ context.Context, p *Process) error {
		for i := range hosts {
			_ = post(p, fmt.Sprint("host", i))
		}
		return nil
	})
}

func TestABugIsOneFindingHoweverManyFaultsLeadToIt(t *testing.T) {
	for _, strategy := range []string{"", "swarm"} {
		var found []string
		for _, failure := range mustExplore(t, Options{KeepGoing: true, strategy: strategy, Runs: 20}, sixteenCalls).Failures {
			found = append(found, failure.Violation.Property)
		}
		if slices.Sort(found); !slices.Equal(found, []string{delivered, "the receipt is sent"}) {
			t.Errorf("%q: %q", strategy, found)
		}
	}
}

func TestAnAcceptedFindingDoesNotHideAnother(t *testing.T) {
	mail := Finding{Invariant: delivered, Point: "http.ma*", Reason: "mail is best effort"}
	for _, strategy := range []string{"", "swarm"} {
		report := mustExplore(t, Options{Accept: []Finding{mail}, strategy: strategy, Without: noPartitions}, twoBugs)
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

// payments repeats each call that fails, although none is idempotent.
func payments(paths ...string) func(*World) {
	return func(w *World) {
		moves := w.AtMostOnce("no money moves twice")
		w.Serve("bank", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { moves.Did(nil, strings.Trim(r.URL.Path, "/")) }))
		w.Go("billing", func(ctx context.Context, p *Process) error {
			for _, path := range paths {
				for ctx.Err() == nil && post(p, "bank/"+path) != nil {
					time.Sleep(time.Second)
				}
			}
			return nil
		})
	}
}

func TestThePrintedAcceptLineCoversItsFindingAndNoOther(t *testing.T) {
	test := &logRecorder{TB: t}
	Check(test, Options{KeepGoing: true, Runs: NoRuns}, payments("charge-1", "charge-2"))
	printed := Finding{Invariant: "no money moves twice", Subject: "charge-*", Replica: "billing", Reason: "known"}
	if simos.Available() { // only there does a tally know the call behind an effect
		printed.Window = "inside"
	}
	if text := test.errors.String(); strings.Count(text, "\naccept ") != 1 || !strings.Contains(text, "{{"+printed.String()+", Reason: ") {
		t.Fatalf("want only %s in:\n%s", printed, text)
	}
	options := Options{Runs: NoRuns, Accept: []Finding{printed}}
	if report := mustExplore(t, options, payments("charge-1", "charge-2")); len(report.Failures) > 0 || report.Accepted[0].Runs == 0 {
		t.Errorf("%+v", report)
	}
	if report := mustExplore(t, options, payments("charge-1", "refund")); len(report.Failures) == 0 || report.Failures[0].Violation.Subject != "refund" {
		t.Errorf("the refund is hidden: %+v", report)
	}
}

func TestAcceptingOnlyAFaultNotesTheFindingsThatItCovers(t *testing.T) {
	options := Options{Runs: NoRuns, Accept: []Finding{{Invariant: "no money moves twice", Process: "billing", Reason: "known"}}}
	report := mustExplore(t, options, payments("charge", "refund"))
	if len(report.Failures) > 0 || report.Warning != "" || !strings.Contains(report.Accepted[0].Note, "covers several findings") {
		t.Errorf("%+v", report)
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
		if finding.Mentions(text, part) != want {
			t.Errorf("%q: want %t", part, want)
		}
	}
}
