package outcome

// Which record or item of a run stands for which one of its reference.

import (
	"cmp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// pairing is how two sets of things differ.
type pairing struct {
	// changed has a thing of the reference, and then what it has become.
	changed        [][2]*thing
	missing, extra []*thing
}

// maxCandidates keeps a comparison linear when a run has changed every row.
const maxCandidates = 16

// pairer pairs the records of one source, or the items of one list.
type pairer struct {
	// prefix begins the paths of their fields.
	prefix string
	// always pairs things that have nothing in common too.
	always bool
}

// pair takes the things that only the reference has, and those that only the run has.
func (p pairer) pair(lacking, surplus []*thing) (result pairing) {
	byID := map[string]*thing{}
	for _, t := range lacking {
		if id := p.idOf(t); id != "" {
			byID[id] = t
		}
	}
	left := map[*thing]int{}
	for _, t := range lacking {
		left[t]++
	}
	var unpaired []*thing
	for _, t := range surplus {
		was := byID[p.idOf(t)]
		if left[was] == 0 {
			unpaired = append(unpaired, t)
			continue
		}
		left[was]--
		result.changed = append(result.changed, [2]*thing{was, t})
	}
	for _, t := range lacking {
		if left[t] > 0 {
			left[t]--
			result.missing = append(result.missing, t)
		}
	}
	// The closest go first, or a mere lookalike could take the place of a thing that has changed.
	distances := map[*thing]int{}
	for _, t := range unpaired {
		_, distances[t] = p.nearest(t, result.missing)
	}
	slices.SortStableFunc(unpaired, func(a, b *thing) int { return cmp.Compare(distances[a], distances[b]) })
	for _, t := range unpaired {
		i, _ := p.nearest(t, result.missing)
		if i < 0 {
			result.extra = append(result.extra, t)
			continue
		}
		result.changed = append(result.changed, [2]*thing{result.missing[i], t})
		result.missing[i] = result.missing[0]
		result.missing = result.missing[1:]
	}
	return result
}

// idOf returns "" for a thing without an ID that is the same in every run.
func (p pairer) idOf(t *thing) string {
	for _, name := range []string{"id", "_id"} {
		if id := t.fields[p.prefix+name]; !isZero(id) && !strings.Contains(id, markBegin) {
			return id
		}
	}
	return ""
}

// nearest returns the index of the thing that the given one most likely was, or -1, and the number
// of fields in which they differ.
func (p pairer) nearest(t *thing, candidates []*thing) (best, fewest int) {
	best = -1
	for i, candidate := range candidates[:min(len(candidates), maxCandidates)] {
		o := overlapOf(candidate, t)
		isAlike := o.common > 0 && 2*o.common >= o.conflicting && !p.areDistinct(candidate, t)
		if count := o.conflicting + o.unset; (isAlike || p.always) && (best < 0 || count < fewest) {
			best = i
			fewest = count
		}
	}
	return best, fewest
}

// areDistinct reports whether two things have different names, however alike they are otherwise.
func (p pairer) areDistinct(a, b *thing) bool {
	hasOtherID := p.idOf(a) != "" && p.idOf(b) != "" && p.idOf(a) != p.idOf(b)
	key := p.prefix + state.KeyField
	return hasOtherID || (a.fields[key] != "" && b.fields[key] != "" && a.fields[key] != b.fields[key])
}

// overlap counts the fields and lists that two things have alike, those in which they differ, and
// those that only one has.
type overlap struct{ common, conflicting, unset int }

func overlapOf(a, b *thing) (o overlap) {
	for path, value := range a.fields {
		other, isSet := b.fields[path]
		switch {
		case isSet && value == other:
			o.common++
		case !isUnset(value) && !isUnset(other):
			o.conflicting++
		}
	}
	for path, items := range a.lists {
		others := b.lists[path]
		switch {
		case slices.EqualFunc(items, others, isSame):
			o.common++
		case len(others) > 0:
			o.conflicting++
		}
	}
	o.unset = len(a.fields) + len(a.lists) + len(b.fields) + len(b.lists) - 2*(o.common+o.conflicting)
	return o
}

func isSame(a, b *thing) bool { return a.text == b.text }

// without returns the items that another list does not have as often.
func without(items, others []*thing) (rest []*thing) {
	counts := map[string]int{}
	for _, item := range others {
		counts[item.text]++
	}
	for _, item := range items {
		counts[item.text]--
		if counts[item.text] < 0 {
			rest = append(rest, item)
		}
	}
	return rest
}

// surplus returns the records that one snapshot has more often than the other, by their sources.
// The other may be nil.
func (s *Snapshot) surplus(other *Snapshot) map[string][]*thing {
	things := map[string][]*thing{}
	for text, c := range s.classes {
		for range c.count - other.count(text) {
			things[c.source] = append(things[c.source], c.thing)
		}
	}
	for _, ofSource := range things {
		slices.SortFunc(ofSource, func(a, b *thing) int { return strings.Compare(a.text, b.text) })
	}
	return things
}

func (s *Snapshot) count(text string) int {
	if s == nil || s.classes[text] == nil {
		return 0
	}
	return s.classes[text].count
}
