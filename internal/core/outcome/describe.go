package outcome

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// maxLines bounds what is said about one source.
const maxLines = 4

// Describe says what a workload has done, given the states before and after it.
func (f *Form) Describe(before, after *Snapshot) (all []string) {
	gone, came := before.surplus(after), after.surplus(before)
	for _, source := range keysOf(gone, came) {
		example := slices.Concat(gone[source], came[source])[0].text
		of := cmp.Or(before.classes[example], after.classes[example]).shaped
		lines := f.describeSource(of, pairer{}.pair(gone[source], came[source]))
		if len(lines) > maxLines {
			lines = append(lines[:maxLines], source+": and more")
		}
		all = append(all, lines...)
	}
	return all
}

func (f *Form) describeSource(of *shaped, paired pairing) (lines []string) {
	var changed []Difference
	for _, pair := range paired.changed {
		if changes := f.changes(of.source, pair, false); len(changes) > 0 { // it may only have got an expiry
			changed = append(changed, clauseOf(changes...))
		}
	}
	lines = Of(changed...).Clauses()
	if count := len(paired.missing); count > 0 {
		lines = append(lines, fmt.Sprintf("%s: %d %s removed", of.source, count, plural(of.kind, count)))
	}
	counts := map[string]int{}
	for _, t := range paired.extra {
		if of.kind == state.Answer {
			return []string{of.source + " " + t.fields[answerField]}
		}
		counts[f.wordsOf(of.source, t)]++
	}
	for _, words := range slices.Sorted(maps.Keys(counts)) {
		lines = append(lines, fmt.Sprintf("%s: %d new %s%s", of.source, counts[words], plural(of.kind, counts[words]), words))
	}
	return lines
}

func plural(kind state.Kind, count int) string {
	if count == 1 {
		return string(kind)
	}
	return string(kind) + "s"
}
