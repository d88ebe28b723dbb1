package simtest

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/explore"
)

// Describe returns a failure as text: the violation, the options that reproduce it, and the
// timeline. It replays the failure first, and says so if that goes differently. A failure without a
// journal is shrunk.
func Describe(failure *explore.Failure) string {
	if failure.Outcome.Journal == nil {
		failure = failure.Shrink()
	}
	head := fmt.Sprintf("%s\n\n%s\n\n", failure.Violation, again(failure))
	if repeated := replay(failure); repeated < replays || failure.Outcome.Journal == nil {
		head += fmt.Sprintf("This failure does not repeat reliably: %d of %d replays showed it. %s\n\n",
			repeated, replays, cmp.Or(notSimulated(), "Runs may share a package variable."))
	}
	if failure.Outcome.Journal == nil {
		return head
	}
	var story strings.Builder
	if err := tellFailure(&story, failure); err != nil {
		return head + err.Error() // a strings.Builder does not fail
	}
	return head + abridge(story.String())
}

const replays = 5

// replay returns in how many replays the failure's invariant is violated again.
func replay(failure *explore.Failure) (repeated int) {
	if s, ours := failure.Subject.(subject); !ours || s.options.Plan != "" {
		return replays // a given plan is a replay itself
	}
	for range replays {
		outcome, err := failure.Subject.Run(failure.Outcome.Plan, failure.Outcome.Seed, nil)
		if err == nil && outcome.Violates(failure.Violation.Property) {
			repeated++
		}
	}
	return repeated
}

// again says how to run a failure again: with the options that show it, if it needs any.
func again(failure *explore.Failure) string {
	seed, plan := failure.Outcome.Seed, failure.Outcome.Plan.String()
	given, through := fmt.Sprintf("Seed: %d", seed), ""
	if s, is := failure.Subject.(subject); is {
		if s.options.Limit > 0 {
			given += ", Limit: " + inGo(s.options.Limit)
		}
		if s.options.Lease > 0 {
			given += ", Lease: " + inGo(s.options.Lease)
		}
		if s.options.AllowPanics {
			given += ", AllowPanics: true"
		}
		if s.options.Through != nil {
			through = ", and Through as it is now"
		}
	}
	switch {
	case strings.Contains(plan, "`"):
		return fmt.Sprintf("Options{%s, Plan: %q}%s", given, plan, through)
	case plan != "":
		return fmt.Sprintf("Options{%s, Plan: `\n%s`}%s", given, plan, through)
	case given+through != "Seed: 1":
		return fmt.Sprintf("This happens without any fault, with Options{%s}%s.", given, through)
	}
	return "This happens without any fault."
}

// inGo writes a duration as Go code.
func inGo(d time.Duration) string {
	switch {
	case d%time.Minute == 0:
		return fmt.Sprintf("%d * time.Minute", d/time.Minute)
	case d%time.Millisecond == 0:
		return fmt.Sprintf("%d * time.Millisecond", d/time.Millisecond)
	}
	return fmt.Sprintf("%d", d)
}

// mostLines of a timeline are printed at its beginning, and as many at its end.
const mostLines = 60

func abridge(story string) string {
	lines := strings.SplitAfter(story, "\n")
	left := len(lines) - 2*mostLines
	if left <= 0 {
		return story
	}
	return strings.Join(lines[:mostLines], "") + fmt.Sprintf("  … %d more …\n", left) + strings.Join(lines[len(lines)-mostLines:], "")
}
