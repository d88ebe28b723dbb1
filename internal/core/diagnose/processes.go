// Package diagnose says why a run is stuck, slow or different from its replay. It reads only
// journals and samples, and its results are texts for the report.
package diagnose

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

var lineBreak = regexp.MustCompile(`\s*\n\s*`)

// LastWords returns the last error of a process and the last line that it has printed, for the
// first line of a failure.
func LastWords(j *journal.Journal, process int) string {
	text := LastErrorOf(j, func(event int) bool { return j.Events[event].Process == process })
	text = lineBreak.ReplaceAllString(text, " ") // the cause of an error may be in a later line
	for _, output := range slices.Backward(j.Output) {
		printed := strings.TrimSpace(output.Text)
		if output.Process == process && !output.Note && printed != "" {
			return text + "; its last output: " + timeline.Printable(printed[strings.LastIndex(printed, "\n")+1:])
		}
	}
	return text
}

// LastOutput quotes the end of what a program printed, which usually says why it exits.
func LastOutput(j *journal.Journal, process int) string {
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

// CrashLooping reports whether a process keeps exiting with an error, and gets no further in its
// last incarnation than in earlier ones.
func CrashLooping(j *journal.Journal, process int) bool {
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

// WhoIsStuck names the processes that still ran when the shutdown began, with the last error of
// one. An error of a process that has recovered since would mislead.
func WhoIsStuck(j *journal.Journal) string {
	done, closing := map[int]bool{}, len(j.Events)
	for i, event := range j.Events {
		if event.Kind == journal.ProcessClosing {
			closing = i
			break
		}
		if event.Kind == journal.ProcessDied || event.Kind == journal.ProcessStarted {
			done[event.Process] = event.Kind == journal.ProcessDied && event.Data.(*journal.End).Reason == "done"
		}
	}
	var running []string
	for i, name := range j.Processes {
		if !done[i+1] {
			running = append(running, name)
		}
	}
	if len(running) == 0 || len(running) == len(j.Processes) {
		return LastErrorOf(j, func(i int) bool { return isRecent(j, i, closing) })
	}
	return "; still running: " + strings.Join(running, ", ") +
		LastErrorOf(j, func(i int) bool { return !done[j.Events[i].Process] && isRecent(j, i, closing) })
}

// isRecent reports whether an event lies in the second half of the time before another.
func isRecent(j *journal.Journal, event, end int) bool {
	return j.Events[event].Time >= j.Events[min(end, len(j.Events)-1)].Time/2
}

// LastError describes the last error of any process, as the end of a sentence. It may be "".
func LastError(j *journal.Journal) string { return LastErrorOf(j, func(int) bool { return true }) }

// LastErrorOf is LastError for the events that count.
func LastErrorOf(j *journal.Journal, counts func(event int) bool) string {
	for i, event := range slices.Backward(j.Events) {
		if event.Kind != journal.ErrorReported && event.Kind != journal.TaskEnded {
			continue
		}
		if problem := event.Data.(*journal.Problem).Error; problem != "" && counts(i) {
			return fmt.Sprintf("; the last error, of %s: %s", j.ProcessName(event.Process), strings.TrimSpace(problem))
		}
	}
	return ""
}
