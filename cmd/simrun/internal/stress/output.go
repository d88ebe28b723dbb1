package stress

// The results as the events of go test -json, and for reports.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/confirm"
	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	core "github.com/fencepost-sim/fencepost/internal/core/stress"
	"github.com/fencepost-sim/fencepost/reports"
)

// event is a line of go test -json. The last of a test also has its result.
type event struct {
	Action, Package string
	Test, Output    string          `json:",omitempty"`
	Elapsed         float64         `json:",omitempty"`
	Stress          *core.Result    `json:",omitempty"`
	Real            *confirm.Result `json:",omitempty"`
}

// WriteEvents writes the events of all tests. What is not simulated is a skip.
func (o *Outcome) WriteEvents(out io.Writer) (err error) {
	encoder, ofPackage := json.NewEncoder(out), event{}
	write := func(e event) { err = cmp.Or(err, encoder.Encode(e)) }
	for i, t := range o.Tests {
		if t.ImportPath != ofPackage.Package {
			ofPackage = event{Action: "pass", Package: t.ImportPath}
			write(event{Action: "start", Package: t.ImportPath})
		}
		last := event{Action: "pass", Package: t.ImportPath, Test: t.Name, Elapsed: t.Took.Seconds(), Stress: &t.Result, Real: t.Real}
		if ofPackage.Elapsed += last.Elapsed; t.Class == core.Fails || t.Name == buildFailure {
			last.Action, ofPackage.Action = "fail", "fail"
		} else if !t.isOpen() {
			last.Action = "skip"
		}
		write(event{Action: "run", Package: t.ImportPath, Test: t.Name})
		for line := range strings.Lines(t.Text(true)) {
			write(event{Action: "output", Package: t.ImportPath, Test: t.Name, Output: line})
		}
		if write(last); i+1 == len(o.Tests) || o.Tests[i+1].ImportPath != t.ImportPath {
			write(ofPackage)
		}
	}
	return err
}

// Results returns one for each test. The failures come first, in the order of their causes.
func (o *Outcome) Results() (results []reports.Result) {
	others := o.where(func(t *Test) bool { return t.Class != core.Fails && t.Name != buildFailure })
	for _, t := range append(slices.Concat(o.Causes...), others...) {
		r := reports.Result{Kind: "stress", Name: t.ImportPath + " " + t.Name, Runs: t.Runs, Took: t.Took, Reproduce: t.Reproduce}
		check, notes := reports.Check{Name: t.Name}, slices.Concat(t.Accepted, t.Obsolete)
		switch {
		case t.Class == core.Fails:
			v := reports.Violation{What: t.Reason, Story: t.Story + t.verdict() + t.realText(), Reproduce: t.Reproduce, Lines: t.lines()}
			if t.Page != "" {
				v.Page = filepath.Base(t.Page)
			}
			r.Failed, check.Violations = 1, []reports.Violation{v}
		case t.Class == core.NotSimulated, t.Class == core.Skipped:
			r.Skipped = fmt.Sprintf("%s: %s", t.Class, t.Reason)
		case len(t.Incomplete) > 0:
			r.Skipped = "incomplete: " + strings.Join(t.Incomplete, "; ")
		}
		if t.Class == core.Timing {
			notes = append(notes, fmt.Sprintf("%s, with a margin of %v: %s", t.Class, t.Margin, t.Reason))
		}
		if r.Note = strings.Join(notes, "; "); r.Skipped == "" {
			r.Checks = []reports.Check{check}
		}
		results = append(results, r)
	}
	return results
}

// lines returns the line to look at first, if its file is under the working directory.
func (t *Test) lines() []explore.Line {
	sources := []finding.Source{t.Race.Failed}
	if i := t.Race.Decisive(); i >= 0 && t.Cause.Place != finding.InTest {
		sources = slices.Insert(sources, 0, t.Race.Holds[i].At())
	}
	here, _ := os.Getwd() // without it, Rel fails
	for _, source := range sources {
		if file, err := filepath.Rel(here, source.Path); err == nil && filepath.IsLocal(file) {
			return []explore.Line{{File: filepath.ToSlash(file), Line: source.Line, Function: t.Name}}
		}
	}
	return nil
}
