package stress

// Grouping the findings by cause, and ranking the causes.

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/confirm"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	core "github.com/fencepost-sim/fencepost/internal/stress"
)

// Cause is the findings that need the same switches, the same mutex or the same panic.
type Cause struct {
	// Findings is in the order in which they were found.
	Findings []*Finding

	// confirming says that real runs are under way for one of the findings.
	confirming bool
	// patchFile and issueFile are where its patch and its page for an issue were written.
	patchFile, issueFile string
}

// Example returns the finding that stands for the cause: one that is confirmed, or else the first.
func (c *Cause) Example() *Finding {
	if i := slices.IndexFunc(c.Findings, func(f *Finding) bool { return f.Real.Confirmed() }); i >= 0 {
		return c.Findings[i]
	}
	return c.Findings[0]
}

// Confirmation returns the result of the real runs. It is nil if none was considered.
func (c *Cause) Confirmation() *confirm.Result {
	for _, f := range append([]*Finding{c.Example()}, c.Findings...) {
		if f.Real != nil {
			return f.Real
		}
	}
	return nil
}

// Fails reports whether the cause makes the command fail. Otherwise it is a narrow margin.
func (c *Cause) Fails() bool { return slices.ContainsFunc(c.Findings, (*Finding).Fails) }

// Verdict returns whose fault the cause is, as far as its evidence shows.
func (c *Cause) Verdict() string {
	f := c.Example()
	verdict, _ := f.Verdict()
	if f.Class == core.Timing {
		verdict = fmt.Sprintf("timing (%s)", f.Condition())
	}
	if f.Real.Confirmed() {
		return verdict + ", confirmed"
	}
	return verdict
}

// Title names the cause in one line.
func (c *Cause) Title() string {
	f := c.Example()
	title := clip.To(cmp.Or(f.Cause.Title, f.Reason()), 120)
	if f.Cause.Title != "" && f.Symptom() != "" {
		return title + ", then a " + f.Symptom()
	}
	return title
}

// tests returns the tests that show the cause, that of its example first.
func (c *Cause) tests() []*Test {
	tests := []*Test{c.Example().Test}
	for _, f := range c.Findings {
		if !slices.Contains(tests, f.Test) {
			tests = append(tests, f.Test)
		}
	}
	return tests
}

// group adds a finding to its cause. It compares only with the first finding of each cause.
// Otherwise a finding that resembles two unrelated ones would merge them.
func (o *Outcome) group(f *Finding) {
	i := slices.IndexFunc(o.Causes, func(c *Cause) bool {
		first := c.Findings[0]
		return first.Fails() == f.Fails() && (first.Cause.Same(f.Cause) || first.isOfRun(f))
	})
	if i < 0 {
		i = len(o.Causes)
		o.Causes = append(o.Causes, &Cause{})
	}
	f.Group = o.Causes[i]
	f.Group.Findings = append(f.Group.Findings, f)
}

// isOfRun reports whether two findings are lines that fail in the same run, by the same switches.
func (f *Finding) isOfRun(other *Finding) bool {
	return f.Test == other.Test && f.Seed == other.Seed && f.Plan == other.Plan && len(f.Story.Holds) > 0
}

// groupNarrowMargins adds the timing results that an idle machine can show too. A margin may shrink
// until the search is over, so this comes last.
func (o *Outcome) groupNarrowMargins() {
	for _, f := range o.findings() {
		if f.Group == nil && (f.Fails() || f.Width() < core.Jitter) {
			o.group(f)
		}
	}
}

// rank orders the causes by their evidence.
func (o *Outcome) rank() {
	slices.SortStableFunc(o.Causes, func(a, b *Cause) int {
		one, other := a.Example(), b.Example()
		return cmp.Or(
			trueFirst(a.Fails(), b.Fails()),
			one.Cause.Compare(other.Cause),
			trueFirst(one.Real.Confirmed(), other.Real.Confirmed()),
			cmp.Compare(len(b.tests()), len(a.tests())),
			cmp.Compare(one.Test.FullName(), other.Test.FullName()),
			cmp.Compare(one.Violation.Site, other.Violation.Site),
		)
	})
}
