package simtest

import (
	"context"
	"errors"
	"fmt"
	"path"
	"runtime"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

func insertsANote(w *World) {
	w.Never("nothing")
	w.Go("a", func(ctx context.Context, p *Process) error {
		_, err := Mongo.Database(p).Collection("notes").InsertOne(ctx, map[string]any{"x": 1})
		return err
	})
}

func TestARuntimeThatIsMissingByAccidentIsAnError(t *testing.T) {
	for _, c := range []struct {
		reason, setting string
		accident        bool
	}{
		{"mkdir /cache: not a directory", "", true},
		{"it supports go1.27, not go1.99", "", true},
		{"mkdir /cache: not a directory", "off", false},
		{"it cannot be combined with -asan", "", false},
		{"", "", false}, // nobody asked for it
	} {
		t.Setenv("FENCEPOST_OVERLAY_FALLBACK", c.reason)
		t.Setenv("FENCEPOST_OVERLAY", c.setting)
		_, err := Explore(Options{Plan: "\n"}, insertsANote)
		explains := strings.Contains(fmt.Sprint(err), c.reason+"\nTo test without it, set FENCEPOST_OVERLAY=off")
		if want := c.accident && !simos.Available(); errors.Is(err, ErrInvalid) != want || explains != want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestAPlanCountsTheFaultsThatItInjected(t *testing.T) {
	report, err := Explore(Options{Plan: "fault crash process=a point=driver.insert position=before span=5s\n" +
		"fault stall process=a point=driver.find position=before span=5s"}, insertsANote)
	if err != nil || report.faultSummary() != "faults tried: crash 1" {
		t.Errorf("%+v, %v", report, err)
	}
}

func TestAMessageOfTestifyKeepsOnlyTheUsersFrames(t *testing.T) {
	_, file, _, _ := runtime.Caller(0)
	const trace, rest = "\n\tError Trace:\t/shop/a_test.go:85\n\t  \t/shop/a_test.go:75\n", "\tError:  \tNot equal: \n\t  \texpected: 1"
	harness := "\t  \t" + path.Dir(file) + "/process.go:49\n\t  \t/go/src/runtime/asm_amd64.s:1771\n"
	if got := tidyMessage(trace + harness + rest + "\n"); got != "Not equal"+trace+rest {
		t.Errorf("got %q", got)
	}
}

func TestFaultsNotTriedTakeOneLine(t *testing.T) {
	r := &Report{NotTried: map[faults.Kind]string{
		faults.Crash: "turned off", faults.Stall: "not reached", faults.HalfOpen: noInjectionPoint, faults.Delete: needsEngine,
	}}
	if got := r.notTriedSummary(false); got != "\nnot tried: crash, stall, 2 kinds that do not apply or need a plan (-simtest.untried says why)" {
		t.Errorf("by default: %q", got)
	}
	if got := r.notTriedSummary(true); strings.Count(got, "\n") != 4 || !strings.Contains(got, "not tried (turned off): crash") {
		t.Errorf("in full: %q", got)
	}
}
