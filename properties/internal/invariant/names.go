package invariant

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// How invariants are presented. IDs and names are stable, since result files use them.

// plainNames replace, in text for people, the stable names that say little.
var plainNames = map[string]string{
	"I2 uniqueness": "I2 convergence", "I6 numbering": "I6 exactly one next attempt",
	"I14 truth": "I14 accurate history", "I16 giving back": "I16 lease release",
	"I17 answers": "I17 API results", "I18 heard": "I18 error reporting",
}

func init() { maps.Copy(finding.PlainNames, plainNames) }

// terms holds the standard terms for invariants whose stable names differ from them.
var terms = map[string]string{"I15": "linearizability"}

// Plain returns the display form of an ID and name, as in "I18 error reporting" for "I18 heard".
func Plain(title string) string { return cmp.Or(plainNames[title], title) }

// Label returns a check's display name with its standard term, as in "I15 linear
// (linearizability)".
func Label(id, name string) string {
	if term := terms[id]; term != "" {
		name += " (" + term + ")"
	}
	return Plain(strings.TrimSpace(id + " " + name))
}

// leading are the guarantees that output lists first: convergence, fencing, one next attempt.
var leading = []string{"I2", "I3", "I6"}

// IsConformance reports whether the ID is that of a conformance check.
func IsConformance(id string) bool {
	return slices.ContainsFunc(All, func(p Property) bool { return p.ID == id && p.Conformance })
}

// CompareIDs orders checks for a stable sort: those without an ID, the leading guarantees, the
// other guarantees, and then the conformance checks.
func CompareIDs(a, b string) int {
	rank := func(id string) int {
		switch {
		case id == "":
			return 0
		case slices.Contains(leading, id):
			return 1
		case IsConformance(id):
			return 3
		}
		return 2
	}
	return rank(a) - rank(b)
}
