package stress

// The results as text.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	core "github.com/fencepost-sim/fencepost/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
)

func indented(text string) string {
	var out strings.Builder
	for line := range strings.Lines(strings.TrimRight(text, "\n") + "\n") {
		if line != "\n" {
			out.WriteString("    ")
		}
		out.WriteString(line)
	}
	return out.String()
}

func (p *Package) brokenText() string {
	return fmt.Sprintf("--- FAIL: %s %s\n%s", p.ImportPath, buildName, indented(p.BuildError))
}

// text describes a finding with its story.
func (f *Finding) text() string {
	head := fmt.Sprintf("--- FAIL: %s (run %d, %.2fs)\n    %s\n", f.Test.FullName(), f.Run, f.Test.Took.Seconds(), f.Reason())
	if f.Class == core.Timing {
		head = f.timingLine()
	}
	return head + indented(f.Text+f.verdictLine()+f.realLines()+f.footer())
}

// briefText describes a finding whose cause has been told already.
func (f *Finding) briefText() string {
	first := f.Group.Findings[0]
	also := fmt.Sprintf("also      the cause is that of %s, at %s\n", first.testName(), cmp.Or(first.Violation.Site, "its end"))
	return fmt.Sprintf("--- FAIL: %s: %s\n%s", f.Test.FullName(), f.Reason(), indented(also+f.footer()))
}

func (f *Finding) timingLine() string {
	return fmt.Sprintf("--- TIMING: %s: %s: %s\n", f.Test.FullName(), f.Condition(), f.Reason())
}

func (f *Finding) verdictLine() string {
	if f.Class == core.Timing {
		return ""
	}
	verdict, evidence := f.Verdict()
	return fmt.Sprintf("verdict   %s: %s\n", verdict, evidence)
}

// realLines says what became of the failure on the stock runtime.
func (f *Finding) realLines() string {
	if f.Real == nil {
		return ""
	}
	return "real      " + f.Real.String() + "\n"
}

// footer has the command that replays a failure, and the file that keeps its plan.
func (f *Finding) footer() string {
	text := "reproduce " + f.Reproduce + "\n"
	if f.Kept != "" {
		text += "kept      " + f.Kept + ": commit it, and it is tried first from now on\n"
	}
	return text
}

// confirmationText follows the text of a finding, when its real runs are over.
func (f *Finding) confirmationText() string {
	return fmt.Sprintf("--- REAL: %s: %s\n%s", f.Test.FullName(), f.Reason(), indented(f.realLines()))
}

// closingText describes a test apart from its failures and margins. Unless verbose, it is empty for
// a plain pass and for a skip.
func (t *Test) closingText(verbose bool) string {
	var text string
	switch class := t.Class(); {
	case class == "" && verbose:
		text = fmt.Sprintf("--- NOT RUN: %s\n", t.FullName())
	case class == core.NotSimulated:
		text = fmt.Sprintf("--- NOT SIMULATED: %s: %s\n", t.FullName(), t.Reason)
		if verbose && t.Doubtful != nil && !t.Doubtful.Replay.Lost {
			text += indented(t.Doubtful.Text + t.Doubtful.footer())
		}
		return text
	case t.Status == core.NotReplayed:
		text = fmt.Sprintf("--- NOT REPLAYED: %s: %s\n", t.FullName(), t.Reason)
	case class == core.Skipped && (verbose || t.Status == core.NeverRan):
		text = fmt.Sprintf("--- SKIP: %s: %s\n", t.FullName(), t.Reason)
	case t.shownClass() == notNew:
		text = fmt.Sprintf("--- NOT NEW: %s\n", t.FullName())
	case t.shownClass() == failsInAnotherWay:
		text = fmt.Sprintf("--- OTHER FAILURE: %s\n", t.FullName())
	case class == core.Passes && (verbose || len(t.Notes) > 0):
		text = fmt.Sprintf("--- PASS: %s (%s, %.2fs)\n", t.FullName(), page.Plural(t.Runs, "run"), t.Took.Seconds())
	case len(t.Notes) > 0:
		text = fmt.Sprintf("--- NOTE: %s\n", t.FullName())
	}
	for _, note := range t.Notes {
		text += indented(note.String())
	}
	return text
}

// These describe a test whose failures do not fail the command.
const (
	notNew            core.Class = "fail as before"
	failsInAnotherWay core.Class = "fail in another way"
)

// shownClass is like Class, but calls no test a pass that has failed.
func (t *Test) shownClass() core.Class {
	switch class := t.Class(); {
	case class != core.Passes:
		return class
	case slices.ContainsFunc(t.Notes, func(n core.Note) bool { return n.Kind == core.Old }):
		return notNew
	case t.hasOtherFailure:
		return failsInAnotherWay
	}
	return core.Passes
}

// margins returns the timing results that are not causes, the smallest first.
func (o *Outcome) margins() []*Finding {
	all := slices.DeleteFunc(o.findings(), func(f *Finding) bool { return f.Class != core.Timing || f.Group != nil })
	slices.SortStableFunc(all, func(a, b *Finding) int { return cmp.Compare(a.Width(), b.Width()) })
	return all
}

// Summary counts the tests of each class, says how much was searched, and lists the causes.
func (o *Outcome) Summary() string {
	var text strings.Builder
	text.WriteString(o.countsLine())
	for _, line := range o.omissions() {
		text.WriteString(line + "\n")
	}
	if len(o.Causes) > 0 {
		fmt.Fprintf(&text, "\n%s:\n", page.Plural(len(o.Causes), "cause"))
	}
	for i, cause := range o.Causes {
		fmt.Fprintf(&text, "%2d. %s\n", i+1, cause.line())
		if files := cause.filesText(); files != "" {
			text.WriteString(indented(files))
		}
	}
	if slices.ContainsFunc(o.Causes, (*Cause).hasUnwrittenPatch) {
		text.WriteString("--patches FOLDER writes the sleeps of each confirmation as a patch\n")
	}
	return text.String()
}

func (o *Outcome) countsLine() string {
	count := map[core.Class]int{}
	runs := 0
	tests := o.Tests()
	for _, t := range tests {
		count[t.shownClass()]++
		runs += t.Runs
	}
	line := fmt.Sprintf("%s in %s: %d fail, %d depend on timing, %d not simulated, %d skipped, %d pass",
		page.Plural(len(tests), "test"), page.Plural(runs, "run"),
		count[core.Fails], count[core.Timing], count[core.NotSimulated], count[core.Skipped], count[core.Passes])
	if o.Answer != nil && o.Answer.Stock != nil && count[core.Passes] > 0 {
		line += " in simulation" // the real runs may have failed
	}
	for _, class := range []core.Class{notNew, failsInAnotherWay} {
		if count[class] > 0 {
			line += fmt.Sprintf(", %d %s", count[class], class)
		}
	}
	if count[""] > 0 {
		line += fmt.Sprintf(", %d not run", count[""])
	}
	return line + "\n"
}

// omissions returns a line for each thing that the search has left out.
func (o *Outcome) omissions() []string {
	var lines []string
	if o.Interrupted {
		lines = append(lines, "the search was interrupted")
	}
	if notRun := o.where(func(t *Test) bool { return t.Class() == "" }); len(notRun) > 0 {
		lines = append(lines, "not run: "+namesOf(notRun))
	}
	unfinished := o.where(func(t *Test) bool { return t.Status == core.Searched && !t.Complete && !t.Fails() })
	if len(unfinished) > 0 && !o.Interrupted && o.Answer == nil {
		lines = append(lines, fmt.Sprintf("the budget ended the search of %s; a larger --budget goes on with those",
			page.Plural(len(unfinished), "test")))
	}
	if once := slices.DeleteFunc(unfinished, func(t *Test) bool { return t.Runs > 1 }); len(once) > 0 {
		lines = append(lines, "only one run: "+namesOf(once))
	}
	if others := o.leftOut(); others != "" {
		lines = append(lines, "left out: "+others)
	}
	lines = append(lines, o.Notes...)
	for _, p := range o.Packages {
		switch {
		case p.BuildError != "":
			lines = append(lines, "WARNING: "+p.ImportPath+" does not build")
		case o.Interrupted && len(p.Tests) == 0:
			lines = append(lines, "not built: "+p.ImportPath)
		case len(p.Tests) > 0 && !slices.ContainsFunc(p.Tests, func(t *Test) bool { return t.wasSearched() || t.inPart }):
			lines = append(lines, "WARNING: nothing was searched in "+p.ImportPath)
		}
	}
	return lines
}

func (o *Outcome) leftOut() string {
	examples, fuzzTests := 0, 0
	for _, p := range o.Packages {
		examples += p.Examples
		fuzzTests += p.FuzzTests
	}
	var parts []string
	if examples > 0 {
		parts = append(parts, page.Plural(examples, "example"))
	}
	if fuzzTests > 0 {
		parts = append(parts, page.Plural(fuzzTests, "fuzz test"))
	}
	return strings.Join(parts, ", ")
}

// namesOf lists the first few tests.
func namesOf(tests []*Test) string {
	var names []string
	for _, t := range tests {
		names = append(names, t.Name)
	}
	return firstFew(names)
}

// firstFew lists some names, and counts the rest.
func firstFew(names []string) string {
	const shown = 5
	text := strings.Join(names[:min(shown, len(names))], ", ")
	if len(names) > shown {
		text += fmt.Sprintf(" and %d more", len(names)-shown)
	}
	return text
}

func (c *Cause) line() string {
	tests := c.tests()
	names := tests[0].Name
	if needed := c.Example().Tests; len(needed) > 0 {
		names = strings.Join(needed, " with ")
	}
	if len(tests) > 1 {
		names += fmt.Sprintf(" and %d more", len(tests)-1)
	}
	return fmt.Sprintf("%s: %s (%s)", c.Verdict(), c.Title(), names)
}

func (c *Cause) hasUnwrittenPatch() bool {
	real := c.Example().Real
	return real != nil && real.Patch != "" && c.patchFile == ""
}

// filesText names the files that were written for a cause.
func (c *Cause) filesText() string {
	var text string
	if file := c.Example().pagePath; file != "" {
		text += "report    " + file + "\n"
	}
	if c.issueFile != "" {
		text += "issue     " + c.issueFile + "\n"
	}
	if c.patchFile != "" {
		steps := c.Example().Real.Steps(shell.Quote(c.patchFile))
		text += "patch     " + strings.Join(steps, "\n          ") + "\n"
	}
	return text
}
