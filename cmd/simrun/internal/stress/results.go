package stress

// The results for package reports, which writes HTML, Markdown, JUnit, SARIF, JSON and CSV.

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	core "github.com/fencepost-sim/fencepost/internal/stress"
	"github.com/fencepost-sim/fencepost/reports"
)

const resultKind = "stress"

// Results returns one result for each test, and for each package that does not build. The failures
// come first, in the order of their causes. No result has a path of this machine.
func (o *Outcome) Results() []reports.Result {
	var tests []*Test
	for _, cause := range o.Causes {
		tests = append(tests, cause.tests()...)
	}
	var results []reports.Result
	seen := map[*Test]bool{}
	for _, t := range append(tests, o.Tests()...) {
		if !seen[t] {
			seen[t] = true
			results = append(results, o.resultOf(t))
		}
	}
	for _, p := range o.Packages {
		if p.BuildError != "" {
			results = append(results, o.brokenResult(p))
		}
	}
	if o.Answer != nil && o.Answer.Stock.Failed() && o.answer() == nil {
		results = append(results, o.stockResult())
	}
	return append(results, o.overallResults()...)
}

// ErrorResult is the result for an error that leaves the search without a verdict.
func (o *Outcome) ErrorResult(err error) reports.Result {
	return reports.ErrorResult(resultKind, "the search", o.Folders.strip(redact.Text(err.Error())), "")
}

// overallResults has what concerns the whole search, and no single test.
func (o *Outcome) overallResults() []reports.Result {
	var results []reports.Result
	strip := func(text string) string { return o.Folders.strip(strings.Join(strings.Fields(text), " ")) }
	add := func(name, note, skipped string) {
		results = append(results, reports.Result{Kind: resultKind, Name: name, Note: strip(note), Skipped: strip(skipped)})
	}
	for _, c := range o.Comparisons {
		text := strings.ReplaceAll(strings.TrimSpace(c.text(o.Revision)), "\n", ";")
		switch c.Change {
		case New: // it has the result of its test
		case Unknown:
			add("against "+o.Revision, "", text)
		default:
			add("against "+o.Revision, text, "")
		}
	}
	if o.Answer != nil && o.Revision == "" && !o.Fails() {
		add("the given failure", o.answerText(), "")
	}
	if len(o.Notes) > 0 {
		results = append(results, reports.Result{Kind: resultKind, Name: "notes", Note: strip(strings.Join(o.Notes, "; ")), OnlyNote: true})
	}
	switch {
	case o.Interrupted:
		add("the rest of the search", "", "it was interrupted")
	case o.Undecided != "":
		add("the rest of the search", "", o.Undecided)
	}
	return results
}

func (o *Outcome) brokenResult(p *Package) reports.Result {
	text := o.Folders.strip(p.BuildError)
	what, rest, _ := strings.Cut(text, "\n")
	check := reports.Check{Name: "the package builds", Violations: []reports.Violation{{What: what, Story: rest + "\n"}}}
	return reports.Result{Kind: resultKind, Name: p.ImportPath + " " + buildName, Checks: []reports.Check{check}}
}

func (o *Outcome) stockResult() reports.Result {
	stock := o.Answer.Stock
	violation := reports.Violation{What: "it fails in go test", Story: o.Folders.strip(stock.Output), Reproduce: stock.Command}
	check := reports.Check{Name: "go test", Violations: []reports.Violation{violation}}
	return reports.Result{Kind: resultKind, Name: "go test", Runs: stock.Runs, Failed: 1, Checks: []reports.Check{check}}
}

func (o *Outcome) resultOf(t *Test) reports.Result {
	strip := o.Folders.strip
	r := reports.Result{Kind: resultKind, Name: t.FullName(), Runs: t.Runs, Took: t.Took}
	check := reports.Check{Name: t.Name}
	for _, f := range t.Findings {
		if f.Fails() {
			r.Failed = 1
			check.Violations = append(check.Violations, o.violationOf(f))
		} else {
			r.Margins = append(r.Margins, o.marginOf(f))
		}
		if f.Group != nil && f == f.Group.Example() {
			r.Causes = append(r.Causes, o.causeOf(f.Group))
		}
	}
	if f := t.first(); f != nil {
		r.Reproduce = strip(f.Reproduce)
	}
	var incomplete, notes []string
	for _, note := range t.Notes {
		if note.Kind == core.Incomplete {
			incomplete = append(incomplete, note.Subject)
		} else {
			notes = append(notes, note.String())
		}
	}
	if f := t.first(); t.Class() == core.Timing && !t.Fails() {
		notes = append(notes, fmt.Sprintf("%s (%s): %s", core.Timing, f.Condition(), f.Reason()))
	}
	r.Note = strip(strings.Join(notes, "; "))
	switch class := t.Class(); {
	case t.Fails():
	case class == "":
		r.Skipped = "not run"
	case class == core.NotSimulated, class == core.Skipped:
		r.Skipped = strip(fmt.Sprintf("%s: %s", class, t.Reason))
	case len(incomplete) > 0:
		r.Skipped = strip("incomplete: " + strings.Join(incomplete, "; "))
	}
	if r.Skipped == "" {
		r.Checks = []reports.Check{check}
	}
	return r
}

func (o *Outcome) violationOf(f *Finding) reports.Violation {
	strip := o.Folders.strip
	record := f.Record
	record.TestName = f.testName() // a released shard has none
	record.Violation.What = strip(redact.Text(record.Violation.What))
	record.Reproduce = strip(record.Reproduce)
	v := reports.ViolationOf(record, strip(f.Reason()), strip(f.Reason()+"\n"+f.Text+f.verdictLine()+f.realLines()))
	v.Lines = f.lines()
	v.Cause = slices.Index(o.Causes, f.Group) + 1
	return v
}

func (o *Outcome) marginOf(f *Finding) reports.Margin {
	strip := o.Folders.strip
	return reports.Margin{
		Pause:     f.Width(),
		Condition: f.Condition(),
		What:      strip(f.Reason()),
		Story:     strip(strings.TrimLeft(f.Text, "\n")),
		Reproduce: strip(f.Reproduce),
	}
}

func (o *Outcome) causeOf(c *Cause) reports.Cause {
	strip := o.Folders.strip
	f := c.Example()
	_, evidence := f.Verdict()
	cause := reports.Cause{
		Rank:      slices.Index(o.Causes, c) + 1,
		Fails:     c.Fails(),
		Title:     strip(c.Title()),
		Verdict:   c.Verdict(),
		Evidence:  evidence,
		Story:     strip(f.Reason() + "\n" + f.Text),
		Reproduce: strip(f.Reproduce),
		Page:      f.PageFile,
	}
	for _, other := range c.Findings {
		cause.Failures = append(cause.Failures, strip(other.Test.FullName()+": "+other.Reason()))
	}
	if real := c.Confirmation(); real != nil {
		cause.Confirmation = strip(real.String())
		cause.Patch = real.Patch
		if real.Confirmed() {
			cause.Steps = real.Steps(fmt.Sprintf("cause-%d.patch", cause.Rank))
		}
	}
	return cause
}

// lines returns the line to look at first, if its file is under the working directory.
func (f *Finding) lines() []explore.Line {
	here, _ := os.Getwd() // without it, Rel fails
	for _, source := range f.Locations() {
		if file, err := filepath.Rel(here, source.Path); err == nil && filepath.IsLocal(file) {
			return []explore.Line{{File: filepath.ToSlash(file), Line: source.Line, Function: f.Test.Name}}
		}
	}
	return nil
}
