package stress

// The record of one failing line of a test, and its text.

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// Class is the verdict on a failure, or on a whole test.
type Class string

// The classes.
const (
	Passes       Class = "passes"
	Fails        Class = "fails"
	Timing       Class = "depends on timing"
	NotSimulated Class = "not simulated"
	Skipped      Class = "skipped"
	// AlwaysFails is not final: whether the test or the simulation is at fault, only a run outside
	// the simulation can tell.
	AlwaysFails Class = "always fails"
	// Doubtful is not final either: the failure may come from something that is not simulated, and
	// counts if the stock runtime confirms it.
	Doubtful Class = "doubtful"
)

// Finding is a failure at one line of a test, with the smallest plan that was found for it.
type Finding struct {
	runner.Record
	Class Class
	// Margin is the shortest pause that causes a failure of the class Timing. BelowMargin is set if
	// the failure has the class Fails only because Options.Margin is longer.
	Margin      time.Duration `json:",omitempty"`
	BelowMargin time.Duration `json:",omitempty"`

	// Run is the number of the first run that has shown the failure, among those of its test.
	Run int
	// Tests names the tests that the failure needs in one process, if several were run together.
	// Shuffle is then the value of -test.shuffle that gives their order, or zero.
	Tests   []string `json:",omitempty"`
	Shuffle int64    `json:",omitempty"`
	// Exact says that the failure is at the very line that Options.Target names.
	Exact bool `json:",omitempty"`

	// Timeline lists what the run has printed, and its calls of files and sockets.
	Timeline string `json:",omitempty"`
	// Isolated says that the run neither listens on a fixed address nor changes a file, so several
	// real runs of the test cannot disturb each other.
	Isolated bool `json:",omitempty"`
	// Measures says that the run reads memory statistics.
	Measures bool `json:"-"`
	// Page is the HTML page of the run, if one was asked for.
	Page string `json:",omitempty"`
}

// ParsedPlan returns the plan. A test binary has printed it, so it is valid.
func (f *Finding) ParsedPlan() faults.Plan {
	plan, _ := faults.Parse(f.Plan)
	return plan
}

// Line returns what a search has to know about the line of the finding.
func (f *Finding) Line() FailingLine {
	return FailingLine{Violation: identity(f.Violation), Class: f.Class, Margin: max(f.Margin, f.startWidth()), Exact: f.Exact, FirstRun: f.Run}
}

// Condition says what a failure of the class Timing needs.
func (f *Finding) Condition() string {
	if f.startWidth() > 0 {
		return "start at " + startOf(f.ParsedPlan()).Format(time.RFC3339Nano)
	}
	return fmt.Sprint("margin ", f.Margin)
}

// Width orders the failures of the class Timing, the likeliest first.
func (f *Finding) Width() time.Duration { return max(f.Margin, f.startWidth()) }

// startWidth is zero unless the failure has the class Timing, and needs a certain start of the
// clock.
func (f *Finding) startWidth() time.Duration {
	if f.Class == Timing && f.Margin == 0 && !startOf(f.ParsedPlan()).IsZero() {
		return calendarWidth
	}
	return 0
}

func (f *Finding) replayFlags() []string {
	var words []string
	if f.Shuffle != 0 {
		words = append(words, "--shuffle", fmt.Sprint(f.Shuffle))
	}
	words = append(words, "--replay", fmt.Sprint(f.Seed))
	for line := range strings.Lines(f.Plan) {
		words = append(words, "--plan", strings.TrimSpace(line))
	}
	return words
}

// Reason describes the failure of the named test in one line.
func (f *Finding) Reason(test string) string {
	v := f.Violation
	reason := redact.Text(v.Headline())
	if v.Test != "" && v.Test != test {
		reason = v.Test + ": " + reason
	}
	if v.Late {
		reason += " (after the test has returned)"
	}
	if f.BelowMargin > 0 {
		reason += fmt.Sprintf(" (its margin of %v is below %v)", f.Margin, f.BelowMargin)
	}
	return reason
}

// Details returns all that follows the reason: the rest of the message, the story and the timeline.
func (f *Finding) Details() string {
	var text strings.Builder
	if _, rest, ok := strings.Cut(f.Violation.What, "\n"); ok {
		text.WriteString(redact.Text(strings.TrimRight(rest, "\n")) + "\n")
	}
	text.WriteString("\n" + f.Schedule())
	if f.Timeline != "" {
		text.WriteString("\n" + f.Timeline)
	}
	text.WriteString(f.Replay.Note())
	return text.String()
}

// Schedule says what the plan has done to the run.
func (f *Finding) Schedule() string {
	plan := f.ParsedPlan()
	text := f.Story.Text(f.Violation)
	for _, fault := range plan.Faults {
		if isError(fault) {
			text += fmt.Sprintf("error     %s at %s\n", fault.Kind, fault.Point)
		}
	}
	if f.isRandom() {
		text += "schedule  random switches, which the seed selects\n"
	}
	if f.hasUntoldSwitches() {
		text += "schedule  the switches of its plan, whose effect is lost with the process\n"
	}
	text = cmp.Or(text, "schedule  no goroutine is interrupted: each runs until it blocks, in the order in which they became ready\n")
	for _, choice := range f.Story.Choices {
		text += "choice    it depends on " + choice.String() + "\n"
	}
	if start := startOf(plan); !start.IsZero() {
		text += "clock     the test binary starts at " + start.Format(time.RFC3339Nano) + "\n"
	}
	if len(f.Tests) > 1 {
		text += "tests     " + f.testsText() + "\n"
	}
	if f.Unfinished {
		text += "shrinking did not finish in time, so the plan may have more than the failure needs\n"
	}
	return text
}

func (f *Finding) testsText() string {
	if f.Shuffle != 0 {
		last := len(f.Tests) - 1
		return fmt.Sprintf("%s fails after %s, as with -shuffle=%d", f.Tests[last], strings.Join(f.Tests[:last], " and "), f.Shuffle)
	}
	return strings.Join(f.Tests, ", ") + ", in one process"
}

// isRandom reports whether the seed adds switches that the story does not name.
func (f *Finding) isRandom() bool {
	plan := f.ParsedPlan()
	return f.Story.Random && (plan.Goroutines != nil || Preempts(plan))
}

// hasUntoldSwitches is for a fatal error, whose run cannot be repeated to tell its story.
func (f *Finding) hasUntoldSwitches() bool {
	return f.Violation.Property == NoFatal && len(switchesOf(f.ParsedPlan())) > 0
}

// The verdicts on whose fault a failure is.
const (
	InTheCode  = finding.InTheCode
	CodeOrTest = finding.InCodeOrTest
)

// Verdict returns InTheCode or CodeOrTest, and the evidence for it.
func (f *Finding) Verdict() (verdict, evidence string) {
	if f.Cause.Place == finding.InCode {
		return InTheCode, "the " + cmp.Or(f.Symptom(), "failure") + " is there, and needs no timer of the test to expire"
	}
	decisive := f.Story.Decisive()
	switch {
	case decisive >= 0:
		return CodeOrTest, f.Story.Holds[decisive].Where()
	case f.isRandom() || f.hasUntoldSwitches() || f.Unfinished:
		return CodeOrTest, "the switches that it needs are not known"
	case InjectsErrors(f.ParsedPlan()):
		return CodeOrTest, "it needs an injected error"
	case len(f.Story.Choices) > 0:
		return CodeOrTest, "it needs no switch, and depends on " + f.Story.Choices[0].String()
	case len(f.Tests) > 1:
		return CodeOrTest, "it needs another test in the same process"
	}
	return CodeOrTest, "it needs no switch"
}

var symptoms = map[string]string{
	NoPanic: "panic", NoDeadlock: "deadlock", NoRace: "data race", NoFatal: "fatal error", Ends: "hang",
}

// Symptom names the kind of the failure. It is empty for a failed assertion.
func (f *Finding) Symptom() string { return symptoms[f.Violation.Property] }
