package stress

// The results as text.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/page"
	core "github.com/fencepost-sim/fencepost/internal/core/stress"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
)

// Text describes the result. Unless verbose, it is empty for a plain pass and for a skip.
func (t *Test) Text(verbose bool) (text string) {
	name := t.ImportPath + " " + t.Name
	switch {
	case t.Name == buildFailure:
		return fmt.Sprintf("--- FAIL: %s\n%s", name, indented(t.Error))
	case t.Class == core.Fails:
		body := fmt.Sprintf("%s\n%s\n%s%s%s", t.Reason, afterFirstLine(t.Story), t.verdict(), t.realText(), t.Footer())
		text = fmt.Sprintf("--- FAIL: %s (run %d, %.2fs)\n%s", name, t.Runs, t.Took.Seconds(), indented(body))
	case t.Class == core.Timing:
		text = fmt.Sprintf("--- TIMING: %s: margin %v: %s\n", name, t.Margin, t.Reason)
		if verbose {
			text += "    reproduce " + t.Reproduce + "\n"
		}
	case t.Class == core.NotSimulated:
		text = fmt.Sprintf("--- NOT SIMULATED: %s: %s\n", name, t.Reason)
		if verbose && t.Story != "" { // it fails only when simulated
			text += indented(afterFirstLine(t.Story) + "\n" + t.Footer())
		}
		return text
	case t.Class == core.Skipped && verbose:
		text = fmt.Sprintf("--- SKIP: %s: %s\n", name, t.Reason)
	case t.Class == core.Passes && (verbose || t.hasNotes()):
		text = fmt.Sprintf("--- PASS: %s (%d runs, %.2fs)\n", name, t.Runs, t.Took.Seconds())
	}
	for _, note := range t.Incomplete {
		text += "    incomplete: " + strings.ReplaceAll(note, "\n", "\n    ") + "\n"
	}
	for _, note := range slices.Concat(t.Accepted, t.Obsolete) {
		text += "    " + note + "\n"
	}
	return text
}

func (t *Test) hasNotes() bool { return len(t.Incomplete)+len(t.Accepted)+len(t.Obsolete) > 0 }

// realText says what became of the failure on the stock runtime.
func (t *Test) realText() (text string) {
	if t.Real == nil {
		return ""
	}
	switch text = "real      " + t.Real.String() + "\n"; {
	case t.patch != "":
		text += "patch     " + strings.Join(t.Real.Steps(shell.Quote(t.patch)), "\n          ") + "\n"
	case t.Real.Patch != "":
		text += "          --patches FOLDER writes the sleeps that it took as a patch\n"
	}
	if t.issue != "" {
		text += "issue     " + t.issue + "\n"
	}
	return text
}

func indented(text string) string {
	return strings.ReplaceAll("    "+strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n    ")+"\n", "\n    \n", "\n\n")
}

func afterFirstLine(text string) string {
	_, rest, _ := strings.Cut(text, "\n")
	return rest
}

// shownMargins is how many timing results are listed by default.
const shownMargins = 3

// Text describes all results, and ends with the ranked causes. Verbose lists every test, and
// allTiming every result that depends on timing.
func (o *Outcome) Text(verbose, allTiming bool) string {
	var text strings.Builder
	timing := o.where(func(t *Test) bool { return t.Class == core.Timing })
	slices.SortStableFunc(timing, func(a, b *Test) int { return cmp.Compare(a.Margin, b.Margin) })
	for _, t := range o.where(func(t *Test) bool { return t.Class != core.Fails && t.Class != core.Timing }) {
		text.WriteString(t.Text(verbose))
	}
	hidden := 0
	for i, t := range timing {
		if verbose || allTiming || i < shownMargins || t.hasNotes() {
			text.WriteString(t.Text(verbose))
		} else {
			hidden++
		}
	}
	if hidden > 0 {
		fmt.Fprintf(&text, "--- TIMING: %d more, with wider margins; --timing lists all\n", hidden)
	}
	for _, tests := range o.Causes {
		text.WriteString("\n" + tests[0].Text(verbose))
		for _, t := range tests[1:] {
			fmt.Fprintf(&text, "    also      %s\n", clip.To(t.Name+": "+t.Reason, 110))
			if verbose || t.Kept != "" {
				text.WriteString(indented(t.Footer()))
			}
		}
	}
	if text.Len() > 0 {
		text.WriteString("\n")
	}
	return text.String() + o.Summary()
}

// Summary counts the tests of each class, says how much was searched, and lists the causes.
func (o *Outcome) Summary() string {
	count, runs, unfinished, searched := map[core.Class]int{}, 0, 0, map[string]bool{}
	var packages []string
	for _, t := range o.where(func(t *Test) bool { return t.Name != buildFailure }) {
		count[t.Class]++
		if runs += t.Runs; t.isOpen() && !t.Complete {
			unfinished++
		}
		searched[t.ImportPath] = searched[t.ImportPath] || t.isOpen() || t.Class == core.Fails
		packages = append(packages, t.ImportPath)
	}
	text := fmt.Sprintf("%s in %s: %d fail, %d depend on timing, %d not simulated, %d skipped, %d pass\n",
		page.Plural(len(packages), "test"), page.Plural(runs, "run"),
		count[core.Fails], count[core.Timing], count[core.NotSimulated], count[core.Skipped], count[core.Passes])
	if unfinished > 0 && runs > 1 {
		text += fmt.Sprintf("the budget ended the search of %s; a larger --budget goes on with those\n", page.Plural(unfinished, "test"))
	}
	if o.Examples > 0 {
		text += fmt.Sprintf("left out: %s\n", page.Plural(o.Examples, "example"))
	}
	for _, note := range o.Notes {
		text += note + "\n"
	}
	for _, name := range slices.Compact(packages) {
		if !searched[name] {
			text += "WARNING: nothing was searched in " + name + "\n"
		}
	}
	for i, tests := range o.Causes {
		if i == 0 {
			text += fmt.Sprintf("\n%s:\n", page.Plural(len(o.Causes), "cause"))
		}
		text += fmt.Sprintf("%2d. %s\n", i+1, causeLine(tests))
	}
	return text
}

// kind says whose fault a failure probably is, and why.
func (t *Test) kind() (name, why string) {
	switch {
	case t.Violation.InCode:
		return "in the code", "the failure itself is there"
	case t.Cause.Place == finding.InCode:
		return "in the code", "the test fails if a call stops in that window, and passes if it is only late"
	case t.Cause.Place == finding.CodeOrTest:
		return "code or test", "the code only has to be late. That is a bug if it promises the order that the test expects"
	case t.Cause.Size == 0:
		return "failing test", "it needs no switch"
	}
	return "flaky test", "it is enough that one of the test's own goroutines is late"
}

func (t *Test) verdict() string {
	name, why := t.kind()
	return fmt.Sprintf("verdict   %s: %s\n", name, why)
}

var symptoms = map[string]string{
	core.NoPanic: "a panic", core.NoDeadlock: "a deadlock", core.NoRace: "a data race", core.NoFatal: "a fatal error", core.Ends: "a hang",
}

func causeLine(tests []*Test) string {
	t := tests[0]
	kind, _ := t.kind()
	if t.Real.Confirmed() {
		kind += ", confirmed"
	}
	what, names := clip.To(cmp.Or(t.Cause.Title, t.Reason), 120), t.Name
	if symptom := symptoms[t.Violation.Property]; symptom != "" && t.Cause.Title != "" {
		what += ", then " + symptom
	}
	if len(tests) > 1 {
		names += fmt.Sprintf(" and %d more", len(tests)-1)
	}
	return fmt.Sprintf("%s: %s (%s)", kind, what, names)
}
