package timeline

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
)

// RandomIDs matches the IDs that differ between runs of any program: ObjectIDs and UUIDs, as text
// and as bytes, and the hosts and connections of simmongo.URI.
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
// A fault, or a call with another outcome, is never part of a repetition.
func fold(j *journal.Journal, texts []string, events []int) {
	if i := slices.IndexFunc(events, func(event int) bool { return isFault(&j.Events[event]) }); i >= 0 {
		fold(j, texts, events[:i])
		fold(j, texts, events[i+1:])
		return
	}
	groups, original := groupEvents(texts, events), slices.Clone(texts)
	// varying qualifies a repetition whose lines are not all among those that it leaves before it.
	varying := func(shown, hidden []int) string {
		for _, event := range hidden {
			if !slices.ContainsFunc(shown, func(other int) bool { return original[other] == original[event] }) {
				return " with other numbers or IDs"
			}
		}
		return ""
	}
	for _, p := range groups {
		if len(p.events) >= minRepeats {
			between := p.events[1 : len(p.events)-1]
			collapse(j, texts, between, fmt.Sprintf("repeated %d times%s", len(between), varying(p.events[:1], between)))
		}
	}
	for i := 0; i < len(groups); {
		cycle, times := leadingCycle(groups[i:])
		if times < minRepeats {
			i++
			continue
		}
		first, between := eventsOf(groups[i:i+cycle]), eventsOf(groups[i+cycle:i+cycle*(times-1)])
		collapse(j, texts, between, fmt.Sprintf("the last %d steps are repeated %d times%s", cycle, times-2, varying(first, between)))
		i += cycle * times
	}
}

func eventsOf(groups []eventGroup) (events []int) {
	for _, group := range groups {
		events = append(events, group.events...)
	}
	return events
}

// outcomeNumber matches the number that says how a call has ended: a status, or a count of rows.
var outcomeNumber = regexp.MustCompile(`(?:→ (?:[A-Za-z]+ (?:0 )?)?|HTTP/1\.[01] |: status )[0-9]{1,3}\b`)

// pattern is a text without its IDs and numbers.
func pattern(text string) string {
	return numbers.ReplaceAllString(RandomIDs.ReplaceAllString(text, "ID"), "0")
}

func groupEvents(texts []string, events []int) (all []eventGroup) {
	for _, event := range events {
		pattern := pattern(texts[event]) + outcomeNumber.FindString(texts[event])
		if last := len(all) - 1; last >= 0 && all[last].pattern == pattern {
			all[last].events = append(all[last].events, event)
		} else {
			all = append(all, eventGroup{pattern, []int{event}})
		}
	}
	return all
}

// foldMark begins the line that stands for repetitions.
const foldMark = "… "

// collapse replaces the texts of the events with one line that counts the repetitions.
func collapse(j *journal.Journal, texts []string, events []int, summary string) {
	for _, event := range events {
		texts[event] = ""
	}
	until := journal.Clock(j.Events[events[len(events)-1]].Time)
	texts[events[0]] = foldMark + summary + ", until " + until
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
