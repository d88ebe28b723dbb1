// Package finding is what a search finds: the violations of a run, the failure that shows one, and
// the ways to make a failure small and to explain it.
package finding

import (
	"cmp"
	"fmt"
	"strings"
	"time"
)

// Violation is a broken invariant.
type Violation struct {
	Property string // the invariant
	Step     int
	Time     time.Duration
	What     string
}

func (v Violation) String() string {
	return fmt.Sprintf("%s, at step %d (%v): %s", v.plainName(), v.Step, v.Time, v.What)
}

// PlainNames replace, in text for people, the stable names of invariants that say little. A subject
// adds its own while the program initializes.
var PlainNames = map[string]string{}

// plainName also replaces "done", simtest's invariant of a run that reaches its limit. The text
// tells it from a user's invariant of that name.
func (v Violation) plainName() string {
	if v.Property == "done" && strings.HasPrefix(v.What, "the run did not finish") {
		return "the run finishes"
	}
	return cmp.Or(PlainNames[v.Property], v.Property)
}
