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

// firstOfKind is how many rivals for other records every step gets, and how many that keep a value.
const firstOfKind = 2

// Derive returns the recipes for a step, the most promising first.
func Derive(e Evidence) (all []Recipe) {
	before, after := tablesOf(e.Before), tablesOf(e.After)
	var madeUp, numbers []field
	var siblings []Recipe
	isStored := after.values()
	seen := map[string]bool{"": true}
	for _, f := range e.fields() {
		if seen[f.value] {
			continue
		}
		sibling, exists := before.siblingOf(f)
		switch {
		case sibling != nil:
			siblings = append(siblings, Recipe{Name: "sibling-" + f.slug(), Sibling: sibling})
		case exists, e.hasTold(f.value), before.mention(f.value):
		case f.identifies(), !isNumber(f.value) && (isStored[strings.ToLower(f.value)] || after.mention(f.value)):
			madeUp = append(madeUp, f)
			seen[f.value] = true
		case isStored[f.value]:
			numbers = append(numbers, f)
		}
	}
	names, others := partition(madeUp)
	slices.Reverse(siblings) // a path names a container before its member
	ofValues := recipesOf(names, others, "")
	if len(ofValues) == 0 && e.hasKeyHeader() {
		ofValues = []Recipe{{Name: "other-key", HasOtherKey: true}}
	}
	first := min(1, len(ofValues))
	all = slices.Concat(ofValues[:first], laterFrom(firstOfKind, siblings), laterFrom(firstOfKind, ofValues[first:]))
	if len(names) == 0 && len(numbers) > 0 { // then a number may tell the users apart
		all = append(all, laterFrom(0, recipesOf(numbers, others, "-with-numbers"))...)
	}
	return all
}

// recipesOf returns the rival that changes all fields, and then one that keeps each.
func recipesOf(names, others []field, suffix string) (all []Recipe) {
	ids := idsOf(slices.Concat(names, others))
	if len(ids) > 0 {
		all = append(all, Recipe{Name: "other-values" + suffix, MadeUp: ids, Varied: ids})
	}
	if len(ids) < 2 {
		return all
	}
	for _, f := range slices.Concat(others, names) {
		all = append(all, Recipe{Name: "same-" + f.slug() + suffix, MadeUp: ids, Varied: ids, Kept: f.id})
	}
	return all
}

// laterFrom marks the recipes from an index on as further ones.
func laterFrom(index int, recipes []Recipe) []Recipe {
	for i := index; i < len(recipes); i++ {
		recipes[i].IsFurther = true
	}
	return recipes
}

func (r Request) hasKeyHeader() bool {
	for name, keys := range r.Header {
		if keyHeader.MatchString(name) && len(keys) > 0 {
			return true
		}
	}
	return false
}

// formatHeader matches the headers that say nothing about a request's sender.
var formatHeader = regexp.MustCompile(`(?i)^(content-|accept|user-agent$|referer$)`)

// MayNameSender reports whether another user's request could differ from this one. If not, a copy
// is the only rival that there can be.
func (r Request) MayNameSender() bool {
	for name := range r.Header {
		if !formatHeader.MatchString(name) {
			return true
		}
	}
	return r.Body != "" || strings.Contains(r.Target, "?")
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
