package simtest

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/antithesis"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

var errNoInvariant = fmt.Errorf("%w: there is no invariant; "+
	"say what must hold with World.Always, World.Finally, or a helper such as World.ExactlyOnce. "+
	"If assertions on t are the only checks, add a World.Sometimes to show that a run reaches them", ErrNothingHappens)

// checkEvaluated rejects a search that relied on the SDK's assertions, and met none. Code whose
// assertions are meant to stay unreached passes, but only in part.
func (s subject) checkEvaluated(report *Report) error {
	if s.seen.invariants.Load() || s.seen.sdk.evaluated() || report.engine {
		return nil
	}
	const none = "no run evaluated an assertion of the Antithesis SDK"
	if len(declaredAssertions()) > 0 && !slices.ContainsFunc(declaredAssertions(), antithesis.Call.MayBeUnreached) {
		return fmt.Errorf("%w; %s", errNoInvariant, none)
	}
	report.warn(none + ", and there is no other invariant")
	return nil
}

// checkBaseline rejects a world without an engine whose search would pass vacuously.
func (s subject) checkBaseline(j *journal.Journal) error {
	for i := range j.Processes {
		if crashLooping(j, i+1) {
			return errKeepsFailing(j, i+1)
		}
	}
	switch {
	case !s.seen.invariants.Load() && !s.seen.linksAssertions.Load() && !s.seen.sdk.evaluated() && !ownCodeAsserts():
		return errNoInvariant
	case len(search.Calls(j)) == 0 && (!s.seen.concurrent.Load() || s.seen.dialWarning() != ""):
		return fmt.Errorf("%w: no process called a database or a server, so no fault can be injected%s", ErrNothingHappens, lastError(j))
	}
	return nil
}

// checkStarts rejects a fault-free run whose only failure is that the time ran out, while a program
// failed at each start. Replays would only start it some thousand times more.
func (s subject) checkStarts(outcome *finding.Outcome) error {
	inTime := func(v finding.Violation) bool { return !v.Overdue }
	if len(outcome.Violations) == 0 || slices.ContainsFunc(outcome.Violations, inTime) {
		return nil
	}
	j, programs := outcome.Journal, s.seen.programs.Load()
	for i, name := range j.Processes {
		if programs != nil && slices.Contains(*programs, name) && crashLooping(j, i+1) {
			return errKeepsFailing(j, i+1)
		}
	}
	return nil
}

func errKeepsFailing(j *journal.Journal, process int) error {
	return fmt.Errorf("%w: process %s keeps failing, even without faults%s%s",
		ErrNothingHappens, j.ProcessName(process), lastWords(j, process), lastOutput(j, process))
}

var lineBreak = regexp.MustCompile(`\s*\n\s*`)

// lastWords returns the last error of a process and the last line that it has printed, for the
// first line of a failure.
func lastWords(j *journal.Journal, process int) string {
	text := lastErrorOf(j, func(event int) bool { return j.Events[event].Process == process })
	text = lineBreak.ReplaceAllString(text, " ") // the cause of an error may be in a later line
	for _, output := range slices.Backward(j.Output) {
		printed := strings.TrimSpace(output.Text)
		if output.Process == process && !output.Note && printed != "" {
			return text + "; its last output: " + timeline.Printable(printed[strings.LastIndex(printed, "\n")+1:])
		}
	}
	return text
}

// lastOutput quotes the end of what a program printed, which usually says why it exits.
func lastOutput(j *journal.Journal, process int) string {
	const maxLines = 10
	var lines []string
	for _, output := range slices.Backward(j.Output) {
		if output.Process == process && len(lines) < maxLines {
			lines = append(slices.Collect(strings.Lines(output.Text)), lines...)
		}
	}
	text := ""
	for _, line := range slices.Compact(lines[max(0, len(lines)-maxLines):]) {
		text += "\n  │ " + timeline.Printable(line)
	}
	return text
}

// crashLooping reports whether a process keeps exiting with an error, and gets no further in its
// last incarnation than in earlier ones.
func crashLooping(j *journal.Journal, process int) bool {
	commands, maxCommands, exits, closing := 0, 0, 0, false
	var began, longest, end time.Duration
	for i := range j.Events {
		event := &j.Events[i]
		if !closing {
			end = event.Time
		}
		switch {
		case event.Kind == journal.ProcessClosing: // of any process
			closing = true
		case event.Process != process:
		case event.Kind == journal.ProcessStarted:
			commands, began = 0, event.Time
		case event.Kind == journal.Issued:
			commands++
		case event.Kind == journal.ProcessDied && event.Data.(*journal.End).Reason == "done":
			return false // its main function has returned
		case event.Kind == journal.ProcessDied:
			exits++
			maxCommands, longest = max(maxCommands, commands), max(longest, event.Time-began)
		}
	}
	return exits > 2 && commands <= maxCommands && end-began <= longest+time.Second
}

func usesUnsupported(j *journal.Journal) bool {
	return slices.ContainsFunc(search.Calls(j), func(s search.Site) bool { return s.Has(operation.Unsupported) })
}
