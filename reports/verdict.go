package reports

// The one verdict on a list of results. The exit status of a command and every format come from it,
// so a run that fails cannot look like a pass in any of them.

import (
	"cmp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/tables/page"
)

// Outcome is how a command has ended.
type Outcome string

// The outcomes. simrun exits with 0, 1 and 2 for them.
const (
	Passed      Outcome = "passed"
	Failed      Outcome = "failed" // something is violated or inconclusive
	CouldNotRun Outcome = "could-not-run"
)

// Verdict is the outcome of all results. Unless they have passed, it has the first cause and what
// to do about it.
type Verdict struct {
	Outcome Outcome `json:"outcome"`
	Cause   string  `json:"cause,omitempty"`
	Advice  string  `json:"advice,omitempty"`
}

// VerdictOf judges the results. An error comes before a violation, and that before a result that is
// inconclusive.
func VerdictOf(results []Result) Verdict {
	if i := slices.IndexFunc(results, func(r Result) bool { return r.IsError }); i >= 0 {
		return Verdict{CouldNotRun, results[i].whyUnfinished(), results[i].advice()}
	}
	for i := range results {
		for _, check := range results[i].Checks {
			if len(check.Violations) > 0 {
				v := &check.Violations[0]
				cause := results[i].title() + ": " + check.Label() + ": " + firstLine(shorten(v.What))
				return Verdict{Failed, cause, v.advice(&results[i])}
			}
		}
	}
	if i := slices.IndexFunc(results, func(r Result) bool { return r.Fails() }); i >= 0 {
		return Verdict{Failed, results[i].whyUnfinished(), results[i].advice()}
	}
	return Verdict{Outcome: Passed}
}

// ErrorResult is the result of a command, or of a section of the gate, that an error has stopped.
// The error's text must have no secrets.
func ErrorResult(kind, name, text, reproduce string) Result {
	return Result{Kind: kind, Name: name, Skipped: strings.TrimSpace(text), Inconclusive: true, IsError: true, Reproduce: reproduce}
}

// Look is the status whose mark and colour the result has on a page. A result that fails its
// command looks like a violation, even if it has checked nothing.
func (r *Result) Look() Status {
	if r.Fails() {
		return Violated
	}
	return r.Status()
}

func (r *Result) title() string { return strings.TrimSpace(r.Kind + " " + r.Name) }

// whyUnfinished says in one line why a result fails that lists no violation.
func (r *Result) whyUnfinished() string {
	return r.title() + ": " + cmp.Or(firstLine(r.Skipped), "some of its runs have failed")
}

// advice says what to do about a result that lists no violation.
func (r *Result) advice() string {
	switch {
	case r.Advice != "":
		return r.Advice
	case r.IsError:
		return "Fix the cause of this error, and run it again."
	}
	return "It has shown no bug, and no pass either. Remove the reason, and run it again."
}

func (v *Violation) advice(of *Result) string {
	if command := cmp.Or(v.Reproduce, of.Reproduce); command != "" && v.Fix == "" {
		return "Reproduce it with: " + command
	}
	return cmp.Or(v.Fix, "Read its details in this report.")
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}

// unfinished is why one or more results are inconclusive, or could not run.
type unfinished struct {
	Title  string // what has become of which results
	Reason string
	// Output is the rest of an error, such as what a worker has printed.
	Output            string
	Advice, Reproduce string
}

// unfinishedOf joins the results that have the same reason. The errors come first.
func unfinishedOf(results []Result) (all []unfinished) {
	var reasons []string
	for _, isError := range []bool{true, false} {
		for i := range results {
			r := &results[i]
			if !r.Inconclusive || r.IsError != isError {
				continue
			}
			if at := slices.Index(reasons, r.Skipped); at >= 0 {
				all[at].Title += ", " + r.Name
				continue
			}
			reasons = append(reasons, r.Skipped)
			all = append(all, r.unfinished())
		}
	}
	return all
}

func (r *Result) unfinished() unfinished {
	u := unfinished{Title: "Inconclusive: " + r.title(), Advice: r.advice(), Reproduce: r.Reproduce}
	if r.IsError {
		u.Title = "Could not run: " + r.title()
	}
	u.Reason, u.Output, _ = strings.Cut(strings.TrimPrefix(r.Skipped, "inconclusive: "), "\n")
	return u
}

// headline is the first clause of the reason. The others are details and advice.
func (u unfinished) headline() string {
	clause, _, _ := strings.Cut(u.Reason, "; ")
	return page.SentenceOf(clause)
}

// text is the whole of it, for a format without markup.
func (u unfinished) text() string {
	text := u.Title + ": " + u.Reason + "\nWhat to do: " + u.Advice + "\n"
	if u.Reproduce != "" {
		text += "reproduce " + u.Reproduce + "\n"
	}
	return strings.TrimSpace(text+"\n"+u.Output) + "\n"
}
