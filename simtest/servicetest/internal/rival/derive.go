package rival

import (
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Which values of a step the flow has made up, and which name an existing record.

// Evidence is what a run without faults shows about a step.
type Evidence struct {
	Request
	// Told has the earlier answers. Before and After are the states around the step.
	Told          string
	Before, After []state.Record
}

// maxOfKind bounds the rivals for other records, and those that keep a value.
const maxOfKind = 2

// Derive returns the recipes for a step, the most promising first.
func Derive(e Evidence) (all []Recipe) {
	before, after := tablesOf(e.Before), tablesOf(e.After)
	var madeUp []field
	var siblings []Recipe
	isMadeUp, isStored := map[string]bool{}, after.values()
	for _, f := range e.fields() {
		sibling, exists := before.siblingOf(f)
		switch {
		case f.value == "", isMadeUp[f.value]:
		case sibling != nil:
			siblings = append(siblings, Recipe{Name: "sibling-" + f.slug(), Sibling: sibling})
		case exists, e.hasTold(f.value), before.mention(f.value):
		case f.identifies(), !isNumber(f.value) && (isStored[strings.ToLower(f.value)] || after.mention(f.value)):
			madeUp = append(madeUp, f)
			isMadeUp[f.value] = true
		}
	}
	names, others := partition(madeUp)
	varied := idsOf(slices.Concat(names, others))
	if len(varied) > 0 {
		all = append(all, Recipe{Name: "other-values", Varied: varied})
	}
	slices.Reverse(siblings) // a path names a container before its member
	all = append(all, siblings[:min(len(siblings), maxOfKind)]...)
	for _, f := range slices.Concat(others, names)[:min(len(varied), maxOfKind)] {
		rest := slices.DeleteFunc(slices.Clone(varied), func(id string) bool { return id == f.id })
		if len(rest) > 0 {
			all = append(all, Recipe{Name: "same-" + f.slug(), Varied: rest, Kept: f.id})
		}
	}
	return all
}

func (e Evidence) hasTold(value string) bool {
	return strings.Contains(e.Told, quoted(value)) || (len(value) >= distinctive && strings.Contains(e.Told, value))
}

var (
	identifier = regexp.MustCompile(`(?i)(name|mail|user|login|handle|slug|title|key|ref|id)$`)
	notInName  = regexp.MustCompile(`[^\pL\d]+`)
)

// identifies holds for a field that tells users or records apart. Its value may be stored only as a
// hash, or in memory.
func (f field) identifies() bool { return identifier.MatchString(f.label) }

func (f field) slug() string { return notInName.ReplaceAllString(strings.ToLower(f.id), "-") }

func partition(fields []field) (names, others []field) {
	for _, f := range fields {
		if f.identifies() {
			names = append(names, f)
		} else {
			others = append(others, f)
		}
	}
	return names, others
}

func idsOf(fields []field) (ids []string) {
	for _, f := range fields {
		ids = append(ids, f.id)
	}
	return ids
}

func isNumber(text string) bool { return strings.Trim(text, "-.0123456789") == "" }
