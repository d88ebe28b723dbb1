package chaos

// Runs each single fault on a service, and sums them up in one report.

import (
	"fmt"
	"io"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/enginetest/chaos/player"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// singles is the progress of the single faults, which may take several benches.
type singles struct {
	*Report
	table *Table
	out   io.Writer

	planned   bool
	pending   []player.Trial
	injected  int
	unreached []string
	faultless map[string]bool // the labels of the checks that have failed without a fault
}

func (t *Table) newSingles(out io.Writer) *singles {
	report := t.newReport()
	report.Result.Name = "single faults"
	return &singles{Report: report, table: t, out: out, faultless: map[string]bool{}}
}

func (s *singles) isComplete() bool { return s.planned && len(s.pending) == 0 }

// resume goes on with the trials until none is left, or the service does not recover.
func (s *singles) resume(bench *player.Bench) error {
	if !s.planned {
		if err := s.plan(bench); err != nil {
			return err
		}
	}
	for len(s.pending) > 0 {
		trial := s.pending[0]
		round, err := bench.Try(trial)
		if err != nil {
			return err
		}
		s.pending = s.pending[1:]
		verdict := "ok"
		if len(round.Faults) > 0 {
			s.injected++
		} else {
			verdict = "not reached"
			s.unreached = append(s.unreached, trial.Name)
		}
		s.add(trial.Name, round, verdict)
		if !round.Settled {
			return errUnsettled
		}
	}
	return nil
}

// plan runs the scenes, which have no fault. If one does not settle, no fault could be judged.
func (s *singles) plan(bench *player.Bench) error {
	scenes := bench.Scenes()
	var rounds []*player.Round
	for _, scene := range scenes {
		round, err := bench.Try(scene)
		if err != nil {
			return err
		}
		if strings.HasPrefix(scene.Name, s.table.Only) || !round.Settled {
			s.add(scene.Name, round, "ok")
		}
		if !round.Settled {
			s.planned = true
			return errUnsettled
		}
		rounds = append(rounds, round)
	}
	s.planned = true
	s.pending = s.table.selected(bench.SingleFaults(scenes, rounds))
	if len(s.pending) == 0 && s.Result.Runs == 0 && len(s.table.selected(player.Rows())) == 0 {
		return fmt.Errorf("--only %q: no row and no single fault of this service begins with it", s.table.Only)
	}
	return nil
}

// add judges a round, and prints its line with the verdict, unless it has failed. The first
// violation of each check follows, since the summary has only one for all rounds.
func (s *singles) add(name string, round *player.Round, verdict string) {
	result := s.judgeRound(round)
	s.run = nil // only a single round gets its timeline
	if s.Result.Runs == 0 {
		s.run = &scenarios.Run{Journal: round.Journal}
	}
	var failed, details []string
	file := fmt.Sprintf("fault-%d.html", s.Result.Runs+1)
	if result.Failed > 0 {
		s.Pages = append(s.Pages, Page{file, reports.PageOfRecord(&scenarios.Run{Journal: round.Journal}, result)})
	}
	for _, check := range result.Checks {
		if len(check.Violations) > 0 {
			failed = append(failed, check.Label())
			details = append(details, s.explain(check, round)...)
		}
		for i := range check.Violations {
			v := &check.Violations[i]
			v.What = name + ": " + v.What
			v.Page = file
			v.Reproduce = s.table.only(name)
		}
	}
	if len(failed) > 0 {
		verdict = "FAIL " + strings.Join(failed, ", ")
	}
	s.Result.Add(result)
	fmt.Fprintf(s.out, "%s: %s\n", name, verdict)
	for _, detail := range details {
		fmt.Fprintf(s.out, "    %s\n", detail)
	}
}

// explain returns the line of a failed check's first violation. It returns none if the check has
// already failed without a fault, since every round would repeat that line.
func (s *singles) explain(check reports.Check, round *player.Round) []string {
	if s.faultless[check.Label()] {
		return nil
	}
	s.faultless[check.Label()] = len(round.Faults) == 0
	return violationLines(check)[:1]
}

// finish says which faults were not injected. That alone is no failure: a worker sends some
// commands only now and then.
func (s *singles) finish() *Report {
	s.countUnknown()
	if len(s.unreached) > 0 {
		s.warn(fmt.Sprintf("%d faults were not injected, since their command was not sent again: %s",
			len(s.unreached), strings.Join(s.unreached, "; ")))
	}
	if s.injected == 0 && len(s.unreached) > 0 {
		s.inconclusive("no fault was injected")
	}
	fmt.Fprintf(s.out, "\n%d single faults were injected. %d of %d runs failed.\n\n", s.injected, s.Result.Failed, s.Result.Runs)
	return s.Report
}
