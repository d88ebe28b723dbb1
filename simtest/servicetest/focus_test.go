//go:build fencepost_integration

package servicetest_test

// From a finding to its fix: the parts of a table that a developer runs between two edits.

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/text/live"
	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

func setFlag(t *testing.T, name, value string) {
	given := flag.Lookup(name).Value.String()
	t.Cleanup(func() { flag.Set(name, given) })
	if err := flag.Set(name, value); err != nil {
		t.Fatal(err)
	}
}

// followed returns what the launcher would have shown at once.
func followed(t *testing.T) (shown func() string) {
	path := t.TempDir() + "/live"
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv(live.Variable, path)
	return func() string {
		text, _ := os.ReadFile(path) // no test expects ""
		return string(text)
	}
}

// paying has a correct step before the one that pay handles.
func paying(pay func(*session)) opener {
	return handling(func(s *session, step string) {
		if step == "pay" {
			pay(s)
		} else {
			s.create("carts", "book")
		}
	}, "browse", "pay")
}

const halfPaid = "POST /pay stops halfway and loses parcels"

func payInTwoWrites(s *session) {
	if s.create("orders", "book") {
		s.create("parcels", "book")
	}
}

func payAfterAnotherWrite(s *session) {
	s.create("orders", "log")
	payInTwoWrites(s)
}

func payAgainInFull(s *session) {
	s.create("orders", "book")
	s.create("parcels", "book")
}

func TestCommandOfAFindingSaysWhetherItIsFixed(t *testing.T) {
	options := only(faults.Crash)
	mustContain(t, printed(t, options, paying(payInTwoWrites)), " -simtest.finding '"+halfPaid+" (told success, crash)' -simtest.only 'in-order, crash'\n")
	setFlag(t, "simtest.finding", halfPaid)
	known := changed(paying(payInTwoWrites), func(s *servicetest.Service) { s.Known = []string{halfPaid} })
	doubling := paying(func(s *session) { s.appendOnceIf("", "parcels", "book") })
	for name, c := range map[string]struct {
		open opener
		want []string
	}{
		"edited":   {paying(payAfterAnotherWrite), []string{"still there: " + halfPaid, "\ntimeline "}},
		"known":    {known, []string{"still there: " + halfPaid, "parcels lacks its document"}},
		"fixed":    {paying(payAgainInFull), []string{"gone: " + halfPaid}},
		"replaced": {doubling, []string{"gone: " + halfPaid, "in its place, or beside it: a repeat of POST /pay affects parcels"}},
	} {
		t.Run(name, func(t *testing.T) {
			shown := followed(t)
			mustContain(t, printed(t, options, c.open)+shown(), c.want...)
		})
	}
	shown := followed(t)
	options.Quick = true
	mustContain(t, printed(t, options, paying(payAgainInFull))+shown(), "not seen, but some of its runs are missing")
}

func TestKnownBugIsCheckedInEveryStepAndByItsHarm(t *testing.T) {
	withFile(t, "known parcels lacks its document when: crash\nknown "+halfPaid)
	setFlag(t, "simtest.finding", "known parcels lacks its document when: crash")
	mustContain(t, printed(t, only(faults.Crash), paying(payInTwoWrites)), "still there")
	setFlag(t, "simtest.finding", halfPaid)
	shown := followed(t)
	mustContain(t, answered(t, only(faults.Crash), paying(payAgainInFull))+shown(), "gone: "+halfPaid, "a known bug is gone")
}

func TestHalfAFixOfARepeatIsNamedAsAnotherFinding(t *testing.T) {
	setFlag(t, "simtest.finding", "a repeat of POST /pay affects parcels")
	text := answered(t, only(faults.Crash), paying(func(s *session) {
		if s.read("orders", "book") == (document{}) {
			s.appendOnceIf("", "parcels", "book")
			s.create("orders", "book")
		}
	}))
	mustContain(t, text, "gone: a repeat of", "in its place, or beside it: POST /pay repeats parcels")
}

func TestStepSelectsItsFaults(t *testing.T) {
	for step, want := range map[string]string{"POST /browse": "0 findings", "POST /pay": "1 finding"} {
		setFlag(t, "simtest.step", step)
		mustContain(t, printed(t, only(faults.Crash), paying(payInTwoWrites)), want, "only the faults of "+step)
	}
}

// fatal is a recorder for a Check that ends its test.
type fatal struct{ limited }

func (f fatal) Fatal(values ...any) {
	fmt.Fprintln(&f.text, values...)
	runtime.Goexit()
}

func untilFatal(t *testing.T, open opener) string { return untilFatalWithin(t, time.Hour, open) }

func untilFatalWithin(t *testing.T, timeout time.Duration, open opener) string {
	documented.Verbose(t, false)
	f := fatal{limited{&recorder{TB: t}, time.Now().Add(timeout)}}
	done := make(chan struct{})
	go func() {
		defer close(done)
		servicetest.Check(f, simtest.Options{}, open)
	}()
	<-done
	return f.text.String()
}

func TestWrongFocusIsRefused(t *testing.T) {
	setFlag(t, "simtest.step", "POST /buy")
	mustContain(t, untilFatal(t, twoWrites), `no fault is injected in "POST /buy"`, `"POST /pay"`)
	setFlag(t, "simtest.finding", "1")
	mustContain(t, untilFatal(t, twoWrites), `"1" is not the name of a finding`)
}

func TestQuickPassFindsTheBugAndSaysWhatItLacks(t *testing.T) {
	quick := simtest.Options{Quick: true}
	wantFindings(t, quick, paying(payInTwoWrites), halfPaid)
	report, err := servicetest.Explore(quick, paying(payAgainInFull))
	if err != nil || report.Status != simtest.PassedInPart || report.Tried[faults.Freeze] > 0 || report.Tried[faults.LoseReply] == 0 {
		t.Fatal(report, err)
	}
	mustContain(t, report.Cut, "only the likely faults")
}

func TestFailFastEndsAtTheFirstFinding(t *testing.T) {
	setFlag(t, "test.failfast", "true")
	text := printed(t, simtest.Options{}, paying(payInTwoWrites))
	mustContain(t, text, "finding 1: "+halfPaid, "if api stops between", "-failfast has ended the table")
	if !regexp.MustCompile(`not checked: \d\d+ planned runs`).MatchString(text) {
		t.Error(text)
	}
}

func TestPlanWhoseCallHasMovedPassesOnlyInPart(t *testing.T) {
	plan := simtest.Options{Plan: wantFindings(t, only(faults.Crash), paying(payInTwoWrites), halfPaid)[0].FullPlan}
	for want, pay := range map[simtest.Status]func(*session){simtest.PassedInPart: payAfterAnotherWrite, simtest.Passed: payAgainInFull} {
		if report, err := servicetest.Explore(plan, paying(pay)); err != nil || report.Status != want {
			t.Errorf("want %s, got %v, %v", want, report, err)
		}
	}
}

// answered returns the output of a finding's command, whose answer is no error if it is "gone".
func answered(t *testing.T, options simtest.Options, open opener) string {
	shown := followed(t)
	text := printed(t, options, open)
	return shown() + text
}
