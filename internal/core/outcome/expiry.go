package outcome

// Records that the store deletes after some time. One that is lost or wrong is a difference like
// any other. A surplus key, such as the session of a login that was retried, goes away by itself.

import (
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// expires ends the text of such a record.
const expires = "\x00expires"

// mayHaveExpired takes a record of the reference that the run lacks.
func (c *comparison) mayHaveExpired(t *thing) bool { return t.ttl > 0 && c.got.lasted >= t.ttl }

// isLeftover takes a record that only the run has. It does not hold for a further element of a key
// that should be there, nor for a key that the workload should have deleted.
func (c *comparison) isLeftover(t *thing) bool {
	if t.ttl == 0 || (c.before.count(t.text) > 0 && c.want.count(t.text) < c.before.count(t.text)) {
		return false
	}
	key := t.fields[state.KeyField]
	if strings.Contains(key, markBegin) {
		return true
	}
	for _, class := range c.want.classes {
		if class.fields[state.KeyField] == key {
			return false
		}
	}
	return true
}

// Leftovers returns the surplus keys that Compare passes over. They need no approval.
func (f *Form) Leftovers(before, want, got *Snapshot) Outcome {
	c := &comparison{Form: f, before: before, want: want, got: got}
	var all []Difference
	lacking := want.surplus(got)
	for source, surplus := range got.surplus(want) {
		if i := slices.IndexFunc(surplus, c.isLeftover); i >= 0 && len(surplus) > len(lacking[source]) {
			d := c.extra(got.classes[surplus[i].text].shaped, surplus[i])
			d.Tolerated = "a failed try or a repeat can leave a surplus key, until it expires, in"
			all = append(all, d)
		}
	}
	return Of(all...)
}
