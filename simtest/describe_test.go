package simtest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// longWork notes 400 steps, one a second. Its check cites the 50th and the 200th.
func longWork(w *World) {
	var marks []Mark
	w.Go("worker", func(_ context.Context, p *Process) error {
		for i := len(marks); i < 400; i++ {
			time.Sleep(time.Second)
			marks = append(marks, p.Mark("step "+string([]rune{'g' + rune(i/20), 'g' + rune(i%20)})))
		}
		return nil
	})
	w.Finally("the work is right", func() error {
		return fmt.Errorf("checked: %w", w.Cite(errors.New("two steps disagree"), marks[50], marks[200]))
	})
}

const needlessFaults = "fault freeze process=worker point=time.100500ms span=7s\nfault crash process=worker point=time.300500ms span=3s"

func TestAGivenPlanIsPrintedAsGivenWithTheCitedLines(t *testing.T) {
	r := &logRecorder{TB: t}
	Check(r, Options{Plan: needlessFaults, Limit: time.Hour}, longWork)
	text := r.errors.String()
	for _, want := range []string{"span=7s\n", "span=3s\n", "FAULT: freeze", "FAULT: crash", "step iq\n", "step qg\n", " more …\n"} {
		if !strings.Contains(text, want) {
			t.Errorf("want %q in %s", want, text)
		}
	}
	if strings.Contains(text, "step zz") {
		t.Errorf("the end is far from what is cited, but is in %s", text)
	}
}

func TestAPageShowsTheCauseAndNoDatabaseThatTheWorldLacks(t *testing.T) {
	report, err := Explore(Options{Plan: needlessFaults, Limit: time.Hour}, longWork)
	if err != nil || len(report.Failures) == 0 {
		t.Fatal(report, err)
	}
	content, err := pageOf("TestWork", &report.failures[0], finding.Story{}, "")
	if err != nil {
		t.Fatal(err)
	}
	_, page, _ := strings.Cut(content, "<main>")
	story, _, _ := strings.Cut(page, "</section>")
	for _, want := range []string{"FAULT: freeze", "FAULT: crash", "restarts (incarnation 2)", "step iq", "step qg"} {
		if !strings.Contains(story, want) {
			t.Errorf("want %q in %s", want, story)
		}
	}
	if notes := strings.Count(page, `<a class="note`); notes > 130 || strings.Contains(story, "step zz") {
		t.Errorf("%d marks in the lanes, and the path %s", notes, story)
	}
	if strings.Contains(page, ">database<") || strings.Contains(page, `"database"`) || !strings.Contains(page, "columns single") {
		t.Error("the page shows a database")
	}
}
