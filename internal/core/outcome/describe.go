package outcome

import (
	"fmt"
	"maps"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// maxLines bounds what is said about one source.
const maxLines = 4

// Describe says what a workload has done, given the states before and after it.
func Describe(before, after Snapshot) (all []string) {
	gone, came := before.surplus(after), after.surplus(before)
	sources := slices.AppendSeq(slices.Collect(maps.Keys(came)), maps.Keys(gone))
	slices.Sort(sources)
	for _, source := range slices.Compact(sources) {
		lines := describeSource(before, after, gone[source], came[source])
		if len(lines) > maxLines {
			lines = append(lines[:maxLines], source+": and more")
		}
		all = append(all, lines...)
	}
	return all
}

// describeSource takes a record that has gone for the one most like it among those that have come.
func describeSource(before, after Snapshot, gone, came []string) []string {
	var changed []Difference
	for ; len(gone) > 0 && len(came) > 0; gone = gone[1:] {
		old := before[gone[0]].Record
		i := nearest(old, came, after)
		changed = append(changed, changes(old, after[came[i]].Record)...)
		came[i] = came[0]
		came = came[1:]
	}
	var lines []string
	if len(changed) > 0 {
		lines = append(lines, Of(changed...).String())
	}
	if len(gone) > 0 {
		r := before[gone[0]]
		lines = append(lines, fmt.Sprintf("%s: %d %s removed", r.Source, len(gone), plural(r.Kind, len(gone))))
	}
	return append(lines, describeNew(after, came)...)
}

func describeNew(after Snapshot, came []string) (lines []string) {
	if len(came) == 0 {
		return nil
	}
	r := after[came[0]].Record
	if r.Kind == state.Answer {
		return []string{added(r).Line}
	}
	counts := map[string]int{}
	for _, text := range came {
		counts[wordsOf(after[text].Record)]++
	}
	for _, words := range slices.Sorted(maps.Keys(counts)) {
		lines = append(lines, fmt.Sprintf("%s: %d new %s%s", r.Source, counts[words], plural(r.Kind, counts[words]), words))
	}
	return lines
}

func plural(kind state.Kind, count int) string {
	if count == 1 {
		return string(kind)
	}
	return string(kind) + "s"
}
