//go:build fencepost_integration

package search

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

func TestMain(m *testing.M) { simtest.Main(m) }

func post(url string) (status int) {
	if response, err := http.Post("http://"+url, "", nil); err == nil {
		response.Body.Close()
		return response.StatusCode
	}
	return 0
}

var errFailed = errors.New("the call failed")

func explore(t *testing.T, options simtest.Options, build func(*simtest.World)) *simtest.Report {
	t.Helper()
	twins.NeedRuntime(t)
	report, err := simtest.Explore(options, build)
	if err != nil {
		t.Fatal(err)
	}
	return report
}

func violated(report *simtest.Report) (invariants []string) {
	for _, failure := range report.Failures {
		invariants = append(invariants, failure.Violation.Property)
	}
	slices.Sort(invariants)
	return slices.Compact(invariants)
}

func count(w *simtest.World, host string, tally *simtest.Tally) {
	w.Serve(host, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			tally.Did(nil, r.URL.Path)
		}
	}))
}

const twice, receipt = "no order is charged twice", "the receipt is sent"

// After a 500 the service charges again, and then forgets the receipt.
func forgetful(w *simtest.World) {
	count(w, "bank", w.AtMostOnce(twice))
	count(w, "mail", w.AtLeastOnce(receipt, "/receipt"))
	w.Go("billing", func(context.Context, *simtest.Process) error {
		status := post("bank/charge")
		if status == http.StatusInternalServerError && post("bank/charge") == http.StatusOK {
			return nil
		} else if status != http.StatusOK || post("mail/receipt") != http.StatusOK {
			return errFailed
		}
		return nil
	})
}

func TestARunGoesOnAfterAnAcceptedOrKnownViolation(t *testing.T) {
	for _, accepted := range []simtest.Finding{{Message: "/charge"}, {Subject: "/charge"}, {Process: "billing"}} {
		accepted.Invariant, accepted.Reason = twice, "known"
		if got := violated(explore(t, simtest.Options{Accept: []simtest.Finding{accepted}}, forgetful)); !slices.Equal(got, []string{receipt}) {
			t.Errorf("{%s}: %q", accepted, got)
		}
	}
	check := &twins.Recorder{TB: t}
	simtest.Check(check, simtest.Options{KeepGoing: true, Runs: simtest.NoRuns}, forgetful)
	first, second, _ := strings.Cut(check.Errors.String(), "violated: "+receipt)
	if strings.Contains(first, "keepgoing") || !strings.Contains(second, "KeepGoing: true") || !strings.Contains(second, "-simtest.keepgoing") {
		t.Errorf("only the second finding needs KeepGoing to replay:\n%s", &check.Errors)
	}
}

func TestAFailureWithoutAnyFaultDoesNotBlockTheSearch(t *testing.T) {
	world := func(w *simtest.World) {
		forgetful(w)
		w.Always("it is perfect", func() error { return errors.New("it is not") })
	}
	accept := []simtest.Finding{{Invariant: "it is perfect", Message: "it is not", Reason: "known"}}
	for _, options := range []simtest.Options{{Accept: accept}, {KeepGoing: true, Runs: simtest.NoRuns}} {
		if got := violated(explore(t, options, world)); !slices.Contains(got, twice) || slices.Contains(got, "it is perfect") != options.KeepGoing {
			t.Errorf("keep going: %t: %q", options.KeepGoing, got)
		}
	}
}

func TestAWorldOfOnlyClientsIsNoPass(t *testing.T) {
	_, err := simtest.Explore(simtest.Options{}, func(w *simtest.World) {
		count(w, "bank", w.AtMostOnce(twice))
		w.Client("client", func(context.Context, *simtest.Process) error { post("bank/1"); return nil })
	})
	if !errors.Is(err, simtest.ErrNothingHappens) {
		t.Error(err)
	}
}

func TestAStandbyMustTakeOver(t *testing.T) {
	twins.Fails(t, "the job is done", func(w *simtest.World) {
		count(w, "jobs", w.AtLeastOnce("the job is done", "/job"))
		w.Go("a", func(context.Context, *simtest.Process) error {
			return map[bool]error{false: errFailed}[post("jobs/job") == http.StatusOK]
		})
		w.Go("b", func(ctx context.Context, p *simtest.Process) error { p.Wait(ctx); return nil })
		w.MayLose(1, "a", "b")
	})
}

func quiet(w *simtest.World) {
	w.Never("anything")
	w.Serve("api", http.NotFoundHandler())
	w.Go("app", func(context.Context, *simtest.Process) error { post("api"); return nil })
}

func TestAResultHasOneStatus(t *testing.T) {
	always := func() bool { return true }
	fixed := []simtest.Finding{{Invariant: twice, Subject: "/order", Reason: "known"}}
	for reason, c := range map[string]struct {
		options simtest.Options
		more    func(*simtest.World)
	}{
		"":                       {more: func(*simtest.World) {}},
		"Until was called twice": {more: func(w *simtest.World) { w.Until(always); w.Until(always) }},
		"not simulated: a check": {more: func(w *simtest.World) { w.Unchecked("a check") }},
		"finding is gone":        {simtest.Options{Accept: fixed}, func(*simtest.World) {}},
		simtest.CutShort:         {simtest.Options{Budget: time.Nanosecond}, func(*simtest.World) {}},
	} {
		report := explore(t, c.options, func(w *simtest.World) { quiet(w); c.more(w) })
		want := map[bool]simtest.Status{true: simtest.Passed, false: simtest.PassedInPart}[reason == ""]
		if report.Status != want || !strings.Contains(strings.Join(report.Reasons, "\n"), reason) {
			t.Errorf("want %s for %q; got %s for %q", want, reason, report.Status, report.Reasons)
		}
	}
	if report := explore(t, simtest.Options{}, forgetful); report.Status != simtest.Failed {
		t.Error(report.Status)
	}
	shard := &logs{Recorder: twins.Recorder{TB: t}}
	simtest.Check(shard, simtest.Options{Accept: fixed, Shard: "1/2"}, quiet)
	if got := shard.Errors.String(); !strings.Contains(got, "not met in this partial search") || !strings.Contains(got, "shard 1/2") {
		t.Errorf("a shard cannot know that a finding is gone, and names itself:\n%s", got)
	}
}

func TestAKeptPlanFollowsItsCall(t *testing.T) {
	world := func(charges string, calls ...string) func(*simtest.World) {
		return func(w *simtest.World) {
			tally := w.AtMostOnce(twice)
			w.Serve("bank", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				if r.URL.Path == charges {
					tally.Did(nil, "order")
				}
			}))
			w.Go("billing", func(context.Context, *simtest.Process) error {
				for _, call := range calls {
					post("bank" + call)
				}
				return nil
			})
		}
	}
	check := func(build func(*simtest.World)) string {
		recorder := &logs{Recorder: twins.Recorder{TB: t}}
		simtest.Check(recorder, simtest.Options{Runs: simtest.NoRuns}, build)
		return recorder.Errors.String()
	}
	keepPlans(t)
	check(world("/order", "/order"))
	t.Setenv("FENCEPOST_KEEP", "")
	if got := check(world("/order", "/rates", "/rates", "/rates", "/order")); !strings.Contains(got, "has moved from occurrence 1 to 4) fails again") {
		t.Errorf("after three more calls:\n%s", got)
	}
	if got := check(world("/pay", "/rates", "/pay")); !strings.Contains(got, "is stale: its fault was kept for") {
		t.Errorf("without its call:\n%s", got)
	}
	paths, _ := filepath.Glob("testdata/simtest/*/*.txt")
	plain := "# " + twice + ", at step 8\nseed 1\nfault crash process=billing point=http.bank position=unanswered occurrence=1 span=5s\n"
	if err := os.WriteFile(paths[0], []byte(plain), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := check(world("/order", "/rates", "/order")); !strings.Contains(got, "now hits another call; its bug is at occurrence 2) fails again") {
		t.Errorf("a plan that does not record its call:\n%s", got)
	}
}

// logs also records what a Check logs.
type logs struct{ twins.Recorder }

func (l *logs) Log(values ...any) { fmt.Fprintln(&l.Errors, values...) }

func TestASlowRunWithoutFaultsEndsTheSearch(t *testing.T) {
	t.Parallel()
	_, err := simtest.Explore(simtest.Options{Budget: time.Second}, func(w *simtest.World) {
		w.Never("anything")
		w.Go("app", func(context.Context, *simtest.Process) error {
			for range time.Tick(time.Nanosecond) {
			}
			return nil
		})
	})
	if !errors.Is(err, simtest.ErrNothingHappens) || !strings.Contains(err.Error(), "too slow") {
		t.Error(err)
	}
}

func TestAHangNamesTheProcessThatIsStuck(t *testing.T) {
	report := explore(t, simtest.Options{}, func(w *simtest.World) {
		w.Until(func() bool { return false })
		w.Go("recovers", func(_ context.Context, p *simtest.Process) error { return map[int]error{1: errFailed}[p.Life()] })
		w.Go("stuck", func(ctx context.Context, _ *simtest.Process) error { <-ctx.Done(); return nil })
	})
	if what := report.Failures[0].Violation.What; !strings.HasSuffix(what, "still running: stuck") {
		t.Error(what)
	}
}

func TestAcceptingOneOfSeveralWrappedErrorsHidesNoOther(t *testing.T) {
	accept := []simtest.Finding{{Invariant: "audit", Subject: "stock", Reason: "known"}}
	report := explore(t, simtest.Options{Accept: accept, Plan: "\n"}, func(w *simtest.World) {
		w.Finally("audit", func() error {
			return fmt.Errorf("at the end: %w", errors.Join(simtest.About("stock", errFailed), simtest.About("money", errFailed)))
		})
		w.Go("app", func(context.Context, *simtest.Process) error { return nil })
	})
	if len(report.Failures) != 1 || report.Failures[0].Violation.Subject != "money" {
		t.Errorf("want the finding about money, got %v", report.Failures)
	}
}

func TestAcceptingTheMessageOfOneJoinedErrorHidesNoOther(t *testing.T) {
	errStock := errors.New("the stock is negative")
	accept := []simtest.Finding{{Invariant: "audit", Message: errStock.Error(), Reason: "known"}}
	for want, err := range map[int]error{
		0: fmt.Errorf("%w: %w", errStock, errFailed), // one error with two causes
		1: fmt.Errorf("at the end: %w", errors.Join(errStock, errFailed)),
	} {
		report := explore(t, simtest.Options{Accept: accept, Runs: simtest.NoRuns}, func(w *simtest.World) {
			quiet(w)
			w.Finally("audit", func() error { return err })
		})
		if len(report.Failures) != want || want > 0 && report.Failures[0].Violation.What != errFailed.Error() {
			t.Errorf("%q: got %v", err, report.Failures)
		}
	}
}

func TestPrintedAcceptLinesAcceptTheirFindingsUnderAnotherLimit(t *testing.T) {
	twins.NeedRuntime(t)
	for want, more := range map[simtest.Finding]func(*simtest.World){
		{Invariant: "audit", Message: errFailed.Error()}:                                                            func(w *simtest.World) { w.Finally("audit", func() error { return errFailed }) },
		{Invariant: "the run finishes", Message: " (Options.Limit), since the condition of World.Until never held"}: func(*simtest.World) {},
	} {
		build := func(w *simtest.World) { quiet(w); more(w); w.Until(func() bool { return false }) }
		printed := &logs{Recorder: twins.Recorder{TB: t}}
		simtest.Check(printed, simtest.Options{KeepGoing: true, Runs: simtest.NoRuns}, build)
		if got := printed.Errors.String(); !strings.Contains(got, "{{"+want.String()+", Reason") {
			t.Errorf("want the line for {%s} in:\n%s", want, got)
		}
		want.Reason = "known"
		if report := explore(t, simtest.Options{Accept: []simtest.Finding{want}, Limit: time.Hour, Runs: simtest.NoRuns}, build); report.Status == simtest.Failed {
			t.Errorf("{%s} leaves %v", want, report.Failures)
		}
	}
}

func TestAnAcceptedFinalCheckDoesNotHideAHang(t *testing.T) {
	build := func(w *simtest.World) {
		done := false
		w.Serve("bank", http.NotFoundHandler())
		w.Until(func() bool { return done })
		w.Finally("audit", func() error { return simtest.About("footer", errFailed) })
		w.Go("app", func(ctx context.Context, _ *simtest.Process) error {
			if done = post("bank") != http.StatusInternalServerError; !done {
				<-ctx.Done()
			}
			return nil
		})
	}
	options := simtest.Options{Budget: time.Hour, Accept: []simtest.Finding{{Invariant: "audit", Subject: "footer", Reason: "known"}}}
	if report := explore(t, options, build); !strings.Contains(fmt.Sprint(report.Reasons), "did not finish") {
		t.Errorf("%s, because of %q", report.Status, report.Reasons)
	}
	options.Accept = append(options.Accept, simtest.Finding{Invariant: "the run finishes", Message: "World.Until", Reason: "known"})
	if report := explore(t, options, build); len(report.Failures)+len(report.Reasons) > 0 {
		t.Errorf("with both accepted: %s, because of %q", report.Status, report.Reasons)
	}
}

func TestAnAcceptedSubjectIsNamedAtASecondLine(t *testing.T) {
	build := func(w *simtest.World) {
		once := w.AtMostOnce(twice)
		w.Go("app", func(_ context.Context, p *simtest.Process) error {
			once.Did(p, "order-1")
			once.Did(p, "order-1")
			once.Did(p, "order-2")
			once.Did(p, "order-2")
			return nil
		})
	}
	options := simtest.Options{Plan: "\n", Accept: []simtest.Finding{{Invariant: twice, Subject: "order-*", Reason: "known"}}}
	_, sites, _ := strings.Cut(explore(t, options, build).Warning, "covers findings at ")
	first, _, found := strings.Cut(sites, " and at ")
	if !found {
		t.Fatal("no warning names the two lines")
	}
	options.Accept[0].Site = first
	if report := explore(t, options, build); len(report.Failures) != 1 || report.Failures[0].Violation.Site == first {
		t.Errorf("want the other line, got %v", report.Failures)
	}
}

func TestAnIdleProcessBesideAClientIsNoCompletePass(t *testing.T) {
	for _, serves := range []bool{false, true} {
		report := explore(t, simtest.Options{Budget: time.Hour}, func(w *simtest.World) {
			w.Always("nothing", func() error { return nil })
			w.Serve("bank", http.NotFoundHandler())
			w.Client("client", func(context.Context, *simtest.Process) error {
				time.Sleep(time.Second)
				post(map[bool]string{false: "bank", true: "app"}[serves])
				return nil
			})
			w.Go("app", func(ctx context.Context, p *simtest.Process) error {
				if serves {
					go http.ListenAndServe(":80", http.NotFoundHandler())
				}
				p.Wait(ctx)
				return nil
			})
		})
		if strings.Contains(report.Warning, "only clients") == serves {
			t.Errorf("serves is %t, and the warning is %q", serves, report.Warning)
		}
	}
}
