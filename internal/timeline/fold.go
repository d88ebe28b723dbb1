package timeline

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/fencepost-sim/fencepost/sim/journal"
)

// RandomIDs matches the IDs that differ between runs of any program: ObjectIDs and UUIDs, as text
// and as bytes, and the hosts and connections of simtest's Process.URI.
var RandomIDs = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}` +
	`|\b(?:[0-9a-f]{24}|[0-9a-f]{32})\b|\{[0-9]+ \[[0-9 ]+\]\}` +
	`|\bp[0-9]+\.fencepost\.sock(?:\[-?[0-9]+\])?`)

var numbers = regexp.MustCompile(`[0-9]+`)

// maxCycle is the most event groups in a cycle that is folded, such as one round of a crash loop.
const maxCycle = 12

// minRepeats is the fewest repetitions that are worth folding.
const minRepeats = 5

// eventGroup is consecutive events of a process whose texts differ only in IDs and numbers.
type eventGroup struct {
	pattern string
	events  []int
}

// fold shortens what a process repeats, such as polling a lock or crash looping, to the first
// occurrence, a count, and the last occurrence, which often matters most. It edits texts, which has
// the text of every event. events are the indexes of the process's events that have one.
func fold(j *journal.Journal, texts []string, events []int) {
	groups := groupEvents(texts, events)
	for _, p := range groups {
		if len(p.events) >= minRepeats {
			collapse(j, texts, p.events[1:len(p.events)-1], len(p.events)-2)
		}
	}
	for i := 0; i < len(groups); {
		cycle, times := leadingCycle(groups[i:])
		if times < minRepeats {
			i++
			continue
		}
		var between []int
		for _, p := range groups[i+cycle : i+cycle*(times-1)] {
			between = append(between, p.events...)
		}
		collapse(j, texts, between, times-2)
		i += cycle * times
	}
}

// pattern is a text without its IDs and numbers.
func pattern(text string) string {
	return numbers.ReplaceAllString(RandomIDs.ReplaceAllString(text, "ID"), "0")
}

func groupEvents(texts []string, events []int) (all []eventGroup) {
	for _, event := range events {
		pattern := pattern(texts[event])
		if last := len(all) - 1; last >= 0 && all[last].pattern == pattern {
			all[last].events = append(all[last].events, event)
		} else {
			all = append(all, eventGroup{pattern, []int{event}})
		}
	}
	return all
}

// collapse replaces the texts of the events with one line that counts the repetitions.
func collapse(j *journal.Journal, texts []string, events []int, times int) {
	for _, event := range events {
		texts[event] = ""
	}
	until := journal.Clock(j.Events[events[len(events)-1]].Time)
	texts[events[0]] = fmt.Sprintf("… repeated %d times, until %s", times, until)
}

// leadingCycle returns the length of the cycle at the start of all, and how often it occurs in a
// row. Of several cycles it picks the one that covers the most groups.
func leadingCycle(all []eventGroup) (cycle, times int) {
	same := func(a, b eventGroup) bool { return a.pattern == b.pattern }
	for length := 2; length <= min(maxCycle, len(all)/2); length++ {
		n := 1
		for (n+1)*length <= len(all) && slices.EqualFunc(all[:length], all[n*length:(n+1)*length], same) {
			n++
		}
		if n > 1 && n*length > cycle*times {
			cycle, times = length, n
		}
	}
	return cycle, times
}
