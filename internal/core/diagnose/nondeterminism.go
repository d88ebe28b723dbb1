package diagnose

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

// normalizeIDs numbers the random IDs in order of appearance, so that runs that differ in nothing
// else compare equal. With keepUUIDs it leaves those as they are.
func normalizeIDs(lines []string, keepUUIDs bool) []string {
	names := map[string]string{}
	renamed := make([]string, len(lines))
	for i, line := range lines {
		renamed[i] = timeline.RandomIDs.ReplaceAllStringFunc(line, func(id string) string {
			if keepUUIDs && strings.Count(id, "-") == 4 {
				return id
			} else if names[id] == "" {
				names[id] = fmt.Sprintf("ID%d", len(names)+1)
			}
			return names[id]
		})
	}
	return renamed
}

// FirstDifference describes where two runs of the same plan diverge, and the likely cause. It
// returns "" if they are the same. suspected is the cause that the kernel suspects, or "".
func FirstDifference(first, second *journal.Journal, suspected string) string {
	one, two := canonicalLines(first), canonicalLines(second)
	if slices.Equal(one, two) { // as usual under the runtime, and much cheaper than finding the IDs
		return ""
	}
	// A real server's UUIDs differ harmlessly. Those that a process has read from the kernel do not
	// follow the seed, and it may act on them.
	fromKernel := strings.Contains(suspected, "/proc/sys/kernel/random/uuid")
	one, two = normalizeIDs(one, fromKernel), normalizeIDs(two, fromKernel)
	for i := range min(len(one), len(two)) {
		if one[i] != two[i] {
			return fmt.Sprintf("%s\n  first %s\n  then  %s", cmp.Or(suspected, likelyCause(one[i], two[i])), one[i], two[i])
		}
	}
	if len(one) != len(two) {
		return strings.TrimSuffix(fmt.Sprintf("one run went on for longer: %d and %d events; %s", len(one), len(two), suspected), "; ")
	}
	return ""
}

// canonicalLines formats the events with sorted document fields, because a Go map is encoded in
// random order.
func canonicalLines(j *journal.Journal) []string {
	written := make([]string, len(j.Events))
	for i, event := range j.Events {
		if write, is := event.Data.(journal.Changer); is {
			event.Data = write.Change().Canonical()
		}
		written[i] = j.Line(&event)
	}
	return written
}

var (
	numbers = regexp.MustCompile(`[0-9]+`)
	dates   = regexp.MustCompile(`[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9:.]+Z`)
)

// likelyCause guesses the source of nondeterminism from the first events that differ.
func likelyCause(one, two string) string {
	kind := func(line string) string {
		_, rest, _ := strings.Cut(line, `"kind":`)
		kind, _, _ := strings.Cut(rest, ",")
		return kind
	}
	switch {
	case numbers.ReplaceAllString(one, "0") == numbers.ReplaceAllString(two, "0") && kind(one) == `"advanced"`:
		return "a goroutine waits for a random time, or runs share something"
	case dates.ReplaceAllString(one, "") == dates.ReplaceAllString(two, ""):
		return "a time differs: a goroutine has waited for a random time before, " +
			"as MongoDB's driver does before it runs a transaction again"
	case numbers.ReplaceAllString(one, "0") == numbers.ReplaceAllString(two, "0"):
		return "a number differs: a random one, or one that runs share"
	case kind(one) == kind(two):
		return "the same thing happens to something else: the order of a map, a random text, or a select with several ready cases"
	}
	return "something else happens next: the order of a map, a select with several ready cases, or goroutines that race"
}
