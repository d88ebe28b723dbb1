package stress

// A search that is aimed at one failure, and its answer.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/confirm"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/page"
	core "github.com/fencepost-sim/fencepost/internal/core/stress"
)

// Answer is what an aimed search has besides the finding that matches.
type Answer struct {
	// Others has the lines at which tests have failed in another way.
	Others []string
	// Stock is the try with the stock go test, if there was one.
	Stock *StockRuns
}

// StockRuns is the result of go test -count, for a failure that the simulation has missed.
type StockRuns struct {
	Runs int
	// Others counts the runs that have failed in another way, each in a process of its own.
	Others int
	// Skips says that a test or subtest has skipped itself. Only the flag -v shows that.
	Skips bool
	// Output is that of the run which has failed in the given way. It is empty if none has.
	Output  string
	Command string
	// Error says why the test could not run.
	Error string
}

// Failed reports whether a run has failed in the given way. s may be nil.
func (s *StockRuns) Failed() bool { return s != nil && s.Output != "" }

// reproduce searches for the configured target.
func (c *Config) reproduce(ctx context.Context, listener Listener) (*Outcome, error) {
	s, err := c.searchTarget(ctx, listener)
	if err != nil {
		return nil, err
	}
	defer s.close()
	if s.answer() == nil && !s.NoRealRuns {
		s.Answer.Stock = s.tryStock(ctx)
	}
	o, err := s.conclude(ctx)
	listener.Tell(o.answerText())
	o.tellResults(listener)
	return o, err
}

// searchTarget returns a session whose only finding, if it has one, is the best match of the
// target. The caller closes the session.
func (c *Config) searchTarget(ctx context.Context, listener Listener) (*session, error) {
	aimed := *c
	aimed.Race = c.Race || (c.Target.NeedsRaceDetector() && !c.NoRace)
	s, err := aimed.searched(ctx, silent{listener})
	if _, noTest := errors.AsType[*noTestError](err); noTest && c.RunIsGuess && strings.Contains(c.Run, "/") {
		aimed.Run, _, _ = strings.Cut(c.Run, "/")
		s, err = aimed.searched(ctx, silent{listener})
	}
	if err != nil {
		return nil, err
	}
	s.Answer = &Answer{}
	best := bestMatch(s.findings())
	for _, t := range s.Tests() {
		for _, v := range slices.Concat(t.plain.state.Others, t.withRace.state.Others) {
			if site := siteOf(v); !slices.Contains(s.Answer.Others, site) {
				s.Answer.Others = append(s.Answer.Others, site)
			}
		}
		if t.failsOtherwise() {
			t.addNote(core.Note{Kind: core.Incomplete, Subject: t.otherFailureText()})
		}
		t.Findings = slices.DeleteFunc(t.Findings, func(f *Finding) bool { return f != best })
	}
	if best != nil {
		best.IsAnswer = true
	}
	s.regroup()
	return s, nil
}

// siteOf names the line of a failure, or else its invariant.
func siteOf(v finding.Violation) string { return cmp.Or(v.Site, v.Property) }

// bestMatch returns the finding that answers a target best, or nil.
func bestMatch(findings []*Finding) *Finding {
	if len(findings) == 0 {
		return nil
	}
	return slices.MinFunc(findings, func(a, b *Finding) int { return a.Line().Compare(b.Line()) })
}

// answer returns the failure that the search was aimed at, or nil.
func (o *Outcome) answer() *Finding {
	all := o.findings()
	if i := slices.IndexFunc(all, func(f *Finding) bool { return f.IsAnswer }); i >= 0 {
		return all[i]
	}
	return nil
}

func (o *Outcome) runs() int {
	runs := 0
	for _, t := range o.Tests() {
		runs += t.Runs
	}
	return runs
}

func (o *Outcome) answerText() string {
	var text strings.Builder
	f, stock := o.answer(), o.Answer.Stock
	switch {
	case f != nil:
		fmt.Fprintf(&text, "reproduced in run %d: %s: %s\n", f.Run, f.Test.FullName(), f.Reason())
		if !f.Exact {
			text.WriteString("    the message is the same, but the line is another, as after an edit\n")
		}
	case stock.Failed():
		fmt.Fprintf(&text, "reproduced by the stock go test in %s, but not in %s\n",
			page.Plural(stock.Runs, "run"), page.Plural(o.runs(), "simulated run"))
		text.WriteString(indented(stock.Output + "\nreproduce " + stock.Command))
	default:
		fmt.Fprintf(&text, "not reproduced in %s\n", page.Plural(o.runs(), "run"))
		text.WriteString(stock.missText())
	}
	if f == nil {
		text.WriteString(o.notSimulatedText())
	}
	text.WriteString(o.Answer.othersText())
	return text.String()
}

// othersText counts the failures that the search was not aimed at. a may be nil.
func (a *Answer) othersText() string {
	const named = 3
	if a == nil || len(a.Others) == 0 {
		return ""
	}
	const format = "other failures were met at %s, such as %s; a search without --from or --failure reports those"
	examples := strings.Join(a.Others[:min(len(a.Others), named)], ", ")
	return indented(fmt.Sprintf(format, page.Plural(len(a.Others), "line"), examples))
}

// missText describes runs of the stock go test that have passed. s may be nil.
func (s *StockRuns) missText() string {
	switch {
	case s == nil, s.Runs == 0 && s.Error == "":
		return ""
	case s.Error != "":
		return indented("the stock go test was not tried: " + s.Error)
	}
	return indented(fmt.Sprintf("nor in %s of the stock go test", page.Plural(s.Runs, "run")))
}

// notSimulatedText lists what may have kept the search from a failure.
func (o *Outcome) notSimulatedText() string {
	var text string
	for _, t := range o.Tests() {
		if t.Class() == core.NotSimulated || t.Class() == core.Skipped {
			text += indented(fmt.Sprintf("%s: %s: %s", t.Class(), t.Name, t.Reason))
		}
		for _, note := range t.Notes {
			if note.Kind == core.Incomplete {
				text += indented("not simulated: " + note.Subject)
			}
		}
	}
	return text
}

// tryStock repeats the selected tests with the stock toolchain, for what is left of the budget and
// half a budget more. The flags are those of go test.
func (s *session) tryStock(ctx context.Context, flags ...string) *StockRuns {
	packages := slices.DeleteFunc(slices.Clone(s.Outcome.Packages), func(p *Package) bool { return len(p.Tests) == 0 })
	limit := s.budget.left(1) + s.Budget/2
	result := &StockRuns{}
	for _, p := range packages {
		test := s.realTest(p, false)
		test.Flags = slices.Concat([]string{"-run=" + s.Run}, flags, test.Flags)
		s.announce("running the tests of %s for real (--no-real-runs prevents that)", p.ImportPath)
		binary, err := confirm.Build(ctx, test)
		if err != nil {
			result.Error = err.Error()
			return result
		}
		s.repeatStock(ctx, binary, limit/time.Duration(len(packages)), result)
		binary.Close()
		if result.Failed() {
			result.Command = test.Command(fmt.Sprint("-count=", 2*result.Runs), "-failfast")
			break
		}
	}
	return result
}

// repeatStock runs batches that grow until each takes about a second. A test that cannot run twice
// in one process gets a process for each run.
func (s *session) repeatStock(ctx context.Context, binary *confirm.Binary, limit time.Duration, result *StockRuns) {
	const maxRuns, leastHang = 100_000, 10 * time.Second
	deadline := time.Now().Add(limit)
	count, mayGrow := 1, true
	var longest time.Duration // of a batch that has passed
	for time.Now().Before(deadline) && result.Runs < maxRuns && ctx.Err() == nil {
		outcome := binary.Run(ctx, time.Until(deadline), fmt.Sprint("-count=", count), "-failfast")
		hangs := outcome.Ending == confirm.Blocked && longest > 0 && outcome.Took > max(10*longest, leastHang)
		switch {
		case hangs && s.Target.MayBeAHang():
			result.Runs += count
			result.Output = fmt.Sprintf("all goroutines are blocked after %v", outcome.Took.Round(time.Second))
			return
		case outcome.Ending == confirm.TooSlow, outcome.Ending == confirm.Blocked:
			return // the limit has cut the batch short, which is no evidence of a hang
		case outcome.Ending != confirm.Passed && s.Target.IsIn(outcome.Output):
			result.Runs += count
			result.Output = lastLines(outcome.Output)
			return
		case outcome.Ending != confirm.Passed:
			result.Runs++
			if count == 1 {
				result.Others++
			}
			count, mayGrow = 1, false
		default:
			result.Runs += count
			result.Skips = result.Skips || strings.Contains(outcome.Output, "--- SKIP: ")
			longest = max(longest, outcome.Took)
			if mayGrow && outcome.Took < time.Second {
				count *= 2
			}
		}
	}
}

func lastLines(output string) string {
	const shown = 40
	lines := strings.Split(strings.TrimSpace(output), "\n")
	return strings.Join(lines[max(0, len(lines)-shown):], "\n")
}
