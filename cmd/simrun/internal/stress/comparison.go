package stress

// What has become of a failure between a revision and the working tree.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	core "github.com/fencepost-sim/fencepost/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
)

// Change is the verdict of a Comparison.
type Change string

// The changes, in the order in which they are listed.
const (
	New       Change = "new"
	Narrowed  Change = "margin narrowed"
	Unchanged Change = "unchanged"
	Widened   Change = "margin widened"
	Gone      Change = "gone"
	// Unknown says that one side gives no evidence, as when its test is missing or not simulated.
	Unknown Change = "not compared"
)

var changes = []Change{New, Narrowed, Unchanged, Widened, Gone, Unknown}

// Comparison is one failure on both sides.
type Comparison struct {
	Test, Reason  string
	Change        Change
	Before, After Side
	// Similar is the reason of the failure at the revision, if that is not provably the same one.
	// The verdict is then "similar". Change is Unchanged, since it passes too.
	Similar string `json:",omitempty"`
}

// Side is what one side has shown of a failure.
type Side struct {
	// Runs is the number of the first run that has failed, or else counts the runs that have
	// passed.
	Runs  int
	Fails bool
	// Always says that the line fails in every simulated run, and in go test too.
	Always bool `json:",omitempty"`
	// Real says that the runs are those of the stock go test.
	Real bool `json:",omitempty"`
	// Why replaces the other fields in the text, as when no run has passed.
	Why string `json:",omitempty"`
	// Margin is zero for a failure that needs no slow machine.
	Margin time.Duration
}

// sideOf describes a failure, which is nil if the search of the tests has not shown it.
func sideOf(f *Finding, tests []*Test) Side {
	if f != nil {
		return Side{Runs: max(1, f.Run), Fails: true, Always: f.FailsForReal, Margin: f.Margin}
	}
	var side Side
	for _, t := range tests {
		switch {
		case t.failsOtherwise():
			side.Why = t.otherFailureText()
		case t.Status == core.Searched:
			side.Runs += t.plain.state.Passed
		default:
			side.Why = "the test is " + string(cmp.Or(t.Class(), "not run"))
		}
	}
	return side
}

func (s *StockRuns) side() Side { return Side{Runs: s.Runs, Fails: s.Failed(), Real: true} }

// failsOtherwise reports whether every run of an aimed search has failed, but not as it looks for.
func (t *Test) failsOtherwise() bool {
	state := &t.plain.state
	return t.Status == core.Searched && state.Passed == 0 && len(state.Others) > 0 && len(t.Findings) == 0
}

// otherFailureText is for a test of which failsOtherwise holds.
func (t *Test) otherFailureText() string {
	return "every run fails in another way, at " + t.plain.state.Others[0].Site
}

// compared needs a failure on at least one side.
func compared(before *Finding, old []*Test, after *Finding, tree []*Test) Comparison {
	shown := cmp.Or(after, before)
	c := Comparison{Test: shown.Test.FullName(), Reason: shown.Reason(), Before: sideOf(before, old), After: sideOf(after, tree)}
	if after == nil && slices.ContainsFunc(tree, before.isSkippedBy) {
		c.After = Side{Why: "the test skips itself in some runs or all"} // those may be the failing ones
	}
	c.Change = changeOf(c.Before, c.After)
	if before != nil && after != nil && before.Class == core.Timing && after.Class == core.Fails {
		c.Change = New
	}
	return c
}

// isSkippedBy reports whether a search has seen a skip of the finding's test, or of its parent.
func (f *Finding) isSkippedBy(t *Test) bool {
	return slices.ContainsFunc(t.skipped, func(name string) bool { return strings.HasPrefix(f.testName()+"/", name+"/") })
}

func changeOf(before, after Side) Change {
	// A search finds a margin only to about a fifth.
	isWider := func(a, b time.Duration) bool { return a > b*3/2 }
	switch {
	case !before.Fails:
		return New
	case !after.Fails && after.Runs == 0:
		return Unknown
	case !after.Fails:
		return Gone
	case after.Always && !before.Always:
		return New
	case isWider(after.Margin, before.Margin):
		return Widened
	case isWider(before.Margin, after.Margin):
		return Narrowed
	}
	return Unchanged
}

func (s Side) String() string {
	switch {
	case s.Why != "" && s.Runs == 0:
		return s.Why
	case s.Real && s.Fails:
		return "fails within " + page.Plural(s.Runs, "run") + " of the stock go test"
	case s.Real:
		return "not in " + page.Plural(s.Runs, "run") + " of the stock go test"
	case !s.Fails && s.Runs == 0:
		return "there is no test of this name and package"
	case !s.Fails:
		return "not in " + page.Plural(s.Runs, "run")
	case s.Always:
		return "fails in every run"
	case s.Margin == 0:
		return fmt.Sprintf("fails in run %d", s.Runs)
	}
	return fmt.Sprintf("fails in run %d, with a margin of %v", s.Runs, s.Margin)
}

func (s Side) marginText() string {
	if s.Real {
		return "a real machine's delays"
	}
	if s.Margin == 0 {
		return "none"
	}
	return s.Margin.String()
}

func (c Comparison) verdict() string {
	if c.Change == Widened || c.Change == Narrowed {
		return fmt.Sprintf("%s from %s to %s", c.Change, c.Before.marginText(), c.After.marginText())
	}
	if c.Similar != "" {
		return "similar"
	}
	return string(c.Change)
}

func (c Comparison) text(revision string) string {
	const format = "%s: %s: %s\n    at %s: %s\n    in the working tree: %s\n"
	text := fmt.Sprintf(format, c.verdict(), c.Test, c.Reason, revision, c.Before, c.After)
	if c.Similar != "" {
		text += "    the failure at " + revision + " is: " + c.Similar + "\n"
		text += "    the gate cannot tell whether the change has only edited that failure, or replaced it with a new one\n"
	}
	return text
}

func (o *Outcome) comparisonText() string {
	sorted := slices.Clone(o.Comparisons)
	slices.SortStableFunc(sorted, func(a, b Comparison) int {
		return slices.Index(changes, a.Change) - slices.Index(changes, b.Change)
	})
	var text strings.Builder
	for _, c := range sorted {
		text.WriteString(c.text(o.Revision))
	}
	if o.Answer == nil {
		text.WriteString(o.uncheckedText())
	}
	switch {
	case o.Undecided != "":
		text.WriteString("not compared with " + o.Revision + ": " + o.Undecided + "\n")
	case len(sorted) == 0 && o.Broken() == nil:
		text.WriteString("nothing to compare with " + o.Revision + ": no failure was found\n")
	}
	if o.Answer != nil && o.Answer.closest != nil {
		text.WriteString("the working tree has failed in another way: " + o.Answer.closest.storyText())
	}
	text.WriteString(o.Answer.othersText())
	return text.String()
}
