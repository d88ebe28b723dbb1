package stress

// The results as text, as the events of go test -json, and for reports.

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/internal/core/page"
	core "github.com/fencepost-sim/fencepost/internal/core/stress"
	"github.com/fencepost-sim/fencepost/reports"
)

// Failed reports whether any test fails.
func Failed(tests []*Test) bool {
	return slices.ContainsFunc(tests, func(t *Test) bool { return t.Class == core.Fails })
}

// Text describes the result. Unless verbose, it is empty for a plain pass and for a skip.
func (t *Test) Text(verbose bool) (text string) {
	name := t.ImportPath + " " + t.Name
	switch {
	case t.Class == core.Fails:
		body := fmt.Sprintf("%s\n%s\n%s", t.Reason, afterFirstLine(t.Story), t.Footer())
		text = fmt.Sprintf("--- FAIL: %s (run %d, %.2fs)\n%s\n", name, t.Runs, t.Took.Seconds(), indented(body))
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
	case t.Class == core.Passes && (verbose || len(t.Incomplete)+len(t.Accepted) > 0):
		text = fmt.Sprintf("--- PASS: %s (%d runs, %.2fs)\n", name, t.Runs, t.Took.Seconds())
	}
	for _, note := range t.Incomplete {
		text += "    incomplete: " + note + "\n"
	}
	for _, note := range t.Accepted {
		text += "    " + note + "\n"
	}
	return text
}

func indented(text string) string {
	return "    " + strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n    ") + "\n"
}

func afterFirstLine(text string) string {
	_, rest, _ := strings.Cut(text, "\n")
	return rest
}

// Summary counts the tests of each class.
func Summary(tests []*Test) string {
	count, runs := map[core.Class]int{}, 0
	for _, t := range tests {
		count[t.Class]++
		runs += t.Runs
	}
	return fmt.Sprintf("%s in %s: %d fail, %d depend on timing, %d not simulated, %d skipped, %d pass",
		page.Plural(len(tests), "test"), page.Plural(runs, "run"),
		count[core.Fails], count[core.Timing], count[core.NotSimulated], count[core.Skipped], count[core.Passes])
}

// event is a line of go test -json. The last of a test also has its result.
type event struct {
	Action, Package string
	Test, Output    string       `json:",omitempty"`
	Elapsed         float64      `json:",omitempty"`
	Stress          *core.Result `json:",omitempty"`
}

// WriteEvents writes a test's events. What is not simulated is a skip.
func (t *Test) WriteEvents(out io.Writer) error {
	action := "pass"
	switch t.Class {
	case core.Fails:
		action = "fail"
	case core.NotSimulated, core.Skipped:
		action = "skip"
	}
	events := []event{{Action: "run"}}
	for line := range strings.Lines(t.Text(true)) {
		events = append(events, event{Action: "output", Output: line})
	}
	for _, e := range append(events, event{Action: action, Elapsed: t.Took.Seconds(), Stress: &t.Result}) {
		e.Package, e.Test = t.ImportPath, t.Name
		if err := json.NewEncoder(out).Encode(e); err != nil {
			return err
		}
	}
	return nil
}

// WritePackageEvents ends the events of each package.
func WritePackageEvents(out io.Writer, tests []*Test) error {
	for len(tests) > 0 {
		e, n := event{Action: "pass", Package: tests[0].ImportPath}, 0
		for ; n < len(tests) && tests[n].ImportPath == e.Package; n++ {
			e.Elapsed += tests[n].Took.Seconds()
		}
		if Failed(tests[:n]) {
			e.Action = "fail"
		}
		if err := json.NewEncoder(out).Encode(e); err != nil {
			return err
		}
		tests = tests[n:]
	}
	return nil
}

// Results returns one for each test.
func Results(tests []*Test) (results []reports.Result) {
	for _, t := range tests {
		r := reports.Result{Kind: "stress", Name: t.ImportPath + " " + t.Name, Runs: t.Runs, Took: t.Took, Reproduce: t.Reproduce}
		check, notes := reports.Check{Name: t.Name}, t.Accepted
		switch {
		case t.Class == core.Fails:
			v := reports.Violation{What: t.Reason, Story: t.Story, Reproduce: t.Reproduce, Lines: t.lines()}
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

var sourceLine = regexp.MustCompile(`([\w.-]+\.go):(\d+)`)

// lines returns the first line in the story that is of the test's package, relative to the working
// directory.
func (t *Test) lines() []explore.Line {
	here, _ := os.Getwd() // without it, Rel fails
	for _, match := range sourceLine.FindAllStringSubmatch(t.Story, -1) {
		file, err := filepath.Rel(here, filepath.Join(t.Dir, match[1]))
		if _, missing := os.Stat(file); err == nil && missing == nil && filepath.IsLocal(file) {
			number, _ := strconv.Atoi(match[2]) // it has only digits
			return []explore.Line{{File: filepath.ToSlash(file), Line: number, Function: t.Name}}
		}
	}
	return nil
}
