package stress

// A search that is aimed at one failure, and its answer.

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	core "github.com/fencepost-sim/fencepost/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
)

// Answer is what an aimed search has besides the finding that matches.
type Answer struct {
	// Others has the lines at which tests have failed in another way.
	Others []string
	// Stock is the try with the stock go test, if there was one.
	Stock *StockRuns
	// closest is the failure that is most like the given one, if that was missed.
	closest *Finding
}

// reproduce searches for the configured target.
func (c *Config) reproduce(ctx context.Context, listener Listener) (*Outcome, error) {
	first := *c
	first.triesStockFirst = !c.NoRealRuns
	s, err := first.searchTarget(ctx, listener)
	if err != nil {
		return nil, err
	}
	defer s.close()
	if s.stock != nil {
		s.Answer.Stock = &s.stock.StockRuns
	}
	if s.answer() == nil && !s.NoRealRuns {
		s.Answer.Stock = s.tryStock(ctx)
	}
	if s.answer() == nil && !s.Answer.Stock.Failed() {
		s.Answer.closest = s.findClosest(ctx)
	}
	listener.Tell(s.answerText()) // its confirmation may take long
	o, err := s.conclude(ctx)
	o.tellResults(listener)
	return o, err
}

// searchTarget returns a session whose only finding, if it has one, is the best match of the
// target. The caller closes the session.
func (c *Config) searchTarget(ctx context.Context, listener Listener) (*session, error) {
	aimed := *c
	aimed.Race = c.Race || (c.Target.NeedsRaceDetector() && !c.NoRace)
	s, err := aimed.searched(ctx, silent{listener})
	if err == nil && s.Broken() != nil && aimed.Race && !c.Race && c.Target.MayShowWithoutRaceDetector() {
		s.close() // as on a machine without a C compiler
		aimed.Race = false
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
		t.hasOtherFailure = t.failsOtherwise() || t.Fails() || len(t.plain.state.Variants)+len(t.withRace.state.Variants) > 0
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
		switch {
		case f.Line().IsReworded():
			text.WriteString(indented(rewordedText))
		case !f.Exact:
			text.WriteString("    the message is the same, but the line is another, as after an edit\n")
		}
	case stock.Failed():
		fmt.Fprintf(&text, "reproduced by the stock go test in %s, but not in %s\n",
			page.Plural(stock.Runs, "run"), page.Plural(o.runs(), "simulated run"))
		if !stock.wasTold {
			text.WriteString(stock.failureText())
		}
	default:
		text.WriteString(o.missText())
	}
	if f == nil {
		text.WriteString(o.notSimulatedText())
	}
	text.WriteString(o.Answer.othersText())
	return text.String()
}

const rewordedText = "the line is the same, but the message is another"

func (o *Outcome) missText() string {
	text := "not reproduced in " + page.Plural(o.runs(), "run")
	closest, stock := o.Answer.closest, o.Answer.Stock
	switch {
	case closest != nil:
		text += ", but the test has failed in another way: " + closest.storyText()
	case stock != nil && stock.Others > 0:
		text += ", but the test has failed in another way in the stock go test\n"
	default:
		text += "\n"
	}
	return text + stock.missText()
}

// storyText describes a failure that is not among the results.
func (f *Finding) storyText() string { return f.Reason() + "\n" + indented(f.Text+f.footer()) }

// findClosest searches again for the failure that is most like the target, among the crashes and
// the failures without a pause that the search has met. It returns nil if there is none.
func (s *session) findClosest(ctx context.Context) *Finding {
	const budget = time.Second // its own plan shows it at once
	var closest *aim
	least := math.MaxInt
	for _, t := range s.Tests() {
		for _, variant := range t.plain.state.Variants {
			isAnyTests := s.Focus.Test != "" && t.Members != nil && variant.Violation.Test == ""
			if distance := s.Target.Distance(variant.Violation); distance < least && !isAnyTests {
				least = distance
				closest = aimAtVariant(t, variant, s.Race)
			}
		}
	}
	if closest == nil {
		return nil
	}
	of, p := closest.of, closest.of.Package
	t := &Test{Package: p, Name: of.Name, Members: of.Members, Shuffle: of.Shuffle, args: of.args, aim: closest}
	s.locked(func() { p.Tests = append(p.Tests, t) })
	_, _ = s.runSlice(ctx, ctx, slice{test: t, budget: budget, patience: of.Took, cores: 1}) // then there is no finding
	s.settling.Wait()
	p.Tests = p.Tests[:len(p.Tests)-1]
	s.regroup()
	return bestMatch(t.Findings)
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
