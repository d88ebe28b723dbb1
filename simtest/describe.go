package simtest

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/attribute"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
	"github.com/fencepost-sim/fencepost/internal/core/window"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// Describe formats a failure: the violation, the options that reproduce it, and the timeline. It
// replays the failure first, and adds a warning if it does not recur every time. A failure without
// a journal is shrunk first.
func Describe(failure *Failure) string { return describe(failure) }

func describe(failure *finding.Failure) string {
	if failure.Outcome.Journal == nil {
		failure = failure.Shrink()
	}
	return describeWith(failure, finding.StoryOf(failure), windowOf(failure), maxLines)
}

// windowOf costs two runs. An ordinary test under stress has its story instead.
func windowOf(failure *finding.Failure) window.Window {
	s, ours := failure.Subject.(subject)
	if !ours || s.test != nil || isSlow(failure) || failure.Outcome.Journal == nil {
		return window.Window{}
	}
	return window.Of(failure)
}

// describeRecord also gives the record its window. That says most, so the timeline is then short,
// except under the command that reproduces the failure.
func describeRecord(record *runner.Explained) string {
	record.Window = windowOf(record.Failure)
	limit := maxLines
	switch {
	case (Options{}).withReplay().Plan != "":
		limit = wholeTimeline
	case !record.Window.IsZero() && !attribute.UnderGate():
		limit = linesBesideWindow
	}
	return describeWith(record.Failure, record.Story, record.Window, limit)
}

func describeWith(failure *finding.Failure, story finding.Story, crash window.Window, limit int) string {
	head := fmt.Sprintf("%s\n%s\n%s\n\n", failure.Violation, crash, replayOptions(failure))
	if j := failure.Outcome.Journal; j != nil && len(j.Settings) > 0 {
		head += "settings  " + timeline.Printable(strings.Join(j.Settings, ", ")) + "\n\n"
	}
	if race := story.Text(failure.Violation); race != "" {
		head += race + "\n"
	}
	if !breaksOwnGuarantee(failure) {
		head += acceptedNote(withoutNeedlessLosses(failure))
	}
	head += slowNote(failure)
	if repeated := countReplays(failure); repeated < replays || failure.Outcome.Journal == nil {
		head += fmt.Sprintf("This failure does not repeat reliably: %d of %d replays showed it. %s\n\n",
			repeated, replays, cmp.Or(notSimulated(), "Runs may share a package variable, such as a library's cache: see DoNotPreempt."))
	}
	if failure.Outcome.Journal == nil {
		return head
	}
	var text strings.Builder
	if err := writeFailureTimeline(&text, failure, limit); err != nil {
		return head + err.Error() // a strings.Builder does not fail
	}
	return head + text.String()
}

const replays = 5

// countReplays returns how many replays violate the failure's invariant again.
func countReplays(failure *finding.Failure) int {
	if s, ours := failure.Subject.(subject); !ours || s.options.Plan != "" || isSlow(failure) {
		return replays // a given plan is a replay itself, and slowNote speaks for the other
	}
	var repeated atomic.Int64
	_ = search.Each(replays, func(int) error { // it returns no error
		outcome, err := failure.Subject.Run(failure.Outcome.Plan, failure.Outcome.Seed, world.Hooks{})
		if err == nil && outcome.Violates(failure.Violation.Property) {
			repeated.Add(1)
		}
		return nil
	})
	return int(repeated.Load())
}

// replayOptions returns the Options that reproduce a failure as Go code, or a sentence if the
// failure needs no plan.
func replayOptions(failure *finding.Failure) string {
	seed, plan := failure.Outcome.Seed, failure.Outcome.Plan.String()
	fields, unchanged := fmt.Sprintf("Seed: %d", seed), ""
	if s, is := failure.Subject.(subject); is {
		if s.options.Limit > 0 {
			fields += ", Limit: " + durationLiteral(s.options.Limit)
		}
		if s.options.Lease > 0 {
			fields += ", Lease: " + durationLiteral(s.options.Lease)
		}
		if s.options.IsolateAll {
			fields += ", IsolateAll: true"
		} else if s.options.Isolate {
			fields += ", Isolate: true"
		}
		if followsAnother(failure) {
			fields += ", KeepGoing: true"
		}
		if s.options.AllowPanics {
			fields += ", AllowPanics: true"
		}
		if s.options.Prepare != nil {
			unchanged += ", and Prepare as it is now"
		}
		if s.seen.accepted.any() { // the run may pass such a finding on its way
			unchanged += ", and Accept as it is now"
		}
	}
	full := failure.Outcome.Plan
	undisturbed := faults.Plan{Scene: full.Scene, Workload: full.Workload}
	switch {
	case strings.Contains(plan, "`"):
		return fmt.Sprintf("Options{%s, Plan: %q}%s", fields, plan, unchanged)
	case plan == undisturbed.String() && undisturbed.Scene != "":
		return fmt.Sprintf("This happens without any fault, with Options{%s, Plan: %q}%s.", fields, strings.TrimSpace(plan), unchanged)
	case plan != "":
		return fmt.Sprintf("Options{%s, Plan: `\n%s`}%s", fields, plan, unchanged)
	case fields+unchanged != "Seed: 1":
		return fmt.Sprintf("This happens without any fault, with Options{%s}%s.", fields, unchanged)
	}
	return "This happens without any fault."
}

// durationLiteral formats a duration as Go code.
func durationLiteral(d time.Duration) string {
	switch {
	case d%time.Minute == 0:
		return fmt.Sprintf("%d * time.Minute", d/time.Minute)
	case d%time.Millisecond == 0:
		return fmt.Sprintf("%d * time.Millisecond", d/time.Millisecond)
	}
	return fmt.Sprintf("%d", d)
}

// The lengths to which a timeline is shortened.
const maxLines, linesBesideWindow, wholeTimeline = 120, 50, math.MaxInt

// writeFailureTimeline writes the timeline of a failure, with the source line of each Redis command
// and SQL statement.
func writeFailureTimeline(out io.Writer, failure *finding.Failure, limit int) error {
	j := failure.Outcome.Journal
	named := evidence(j, failure.Violation)
	origins, differs := originsOfSends(failure)
	if differs {
		cause := "runs share something"
		if s, ours := failure.Subject.(subject); ours {
			cause = cmp.Or(s.seen.causeUnderRuntime(), cause)
		}
		if _, err := fmt.Fprintf(out, "The timeline does not name the code behind each send, because a replay differed: %s.\n\n", cause); err != nil {
			return err
		}
	}
	texts := timeline.UserWithOrigins(j, engineView(j), named, origins)
	nameCallers(failure, texts, true)
	if failure.Violation.Property == noRace {
		return timeline.WriteLines(out, j, excerptAroundRace(j, texts, failure.Violation))
	}
	if s, ours := failure.Subject.(subject); ours && s.seen.isTable.Load() && limit != wholeTimeline {
		return timeline.WriteLines(out, j, timeline.Brief(j, texts, named, limit))
	}
	return timeline.WriteLines(out, j, timeline.Excerpt(j, texts, named, limit))
}

// nameCallers adds to the text of each Redis command and SQL statement the line of the library that
// has issued it. With own, it adds the line of the user's module too.
func nameCallers(failure *finding.Failure, texts []string, own bool) {
	j := failure.Outcome.Journal
	if isSlow(failure) || !slices.ContainsFunc(search.Calls(j), func(s search.Site) bool { return faultspec.Relayed(s.Point) }) {
		return
	}
	callers := finding.CallersOf(failure.Subject, failure.Outcome)
	pending := map[int][]string{} // by task
	for i, event := range j.Events {
		if command, ok := event.Data.(*journal.Command); ok && faultspec.Relayed(command.Point) {
			var places []string
			if line, ok := callers.Library(i); ok {
				places = append(places, fmt.Sprintf("%s:%d", line.File, line.Line))
			}
			if lines := callers.Lines(i); own && len(lines) > 0 {
				places = append(places, fmt.Sprintf("%s:%d", path.Base(lines[0].File), lines[0].Line))
			}
			pending[event.Task] = places
		}
		if places := pending[event.Task]; texts[i] != "" && len(places) > 0 {
			delete(pending, event.Task)
			texts[i] += "  (" + strings.Join(places, ", from ") + ")"
		}
	}
}

// originsOfSends replays a failure to name the code behind each packet, by its journal index.
func originsOfSends(failure *finding.Failure) (_ map[int]string, differs bool) {
	outcome, origins := failure.Outcome, map[int]string{}
	sends := func(s search.Site) bool { return faultspec.BackendOf(s.Point) == faultspec.Network }
	if failure.Subject == nil || isSlow(failure) || !slices.ContainsFunc(search.Calls(outcome.Journal), sends) {
		return nil, false
	}
	replay, err := failure.Subject.Run(outcome.Plan, outcome.Seed, world.Hooks{Sending: func(event int, origin string) { origins[event] = origin }})
	if err != nil || replay.Journal == nil || len(replay.Journal.Events) != len(outcome.Journal.Events) {
		return nil, true // the indexes would be those of another run
	}
	return origins, false
}
