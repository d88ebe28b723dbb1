package outcome

// Records that the store deletes after some time. One that is lost or wrong is a difference like
// any other, and its expiry is a time like any other. A surplus key, such as the session of a login
// that was retried, goes away by itself, but a second voucher looks the same.

import (
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// expires ends the text of such a record.
const expires = "\x00expires"

// expiryOf returns the column that stands for the expiry of a source's keys.
func expiryOf(source string) column { return column{source, "expiry"} }

// LearnExpiries takes the states of each workload's references, the plain one first. From then on,
// the expiries on which they agree are compared. It reports whether there are any.
func (f *Form) LearnExpiries(workloads ...[]Listing) (hasAgreed bool) {
	f.timed = map[string]bool{}
	isTimed := func(r state.Record) bool { return r.TTL > 0 }
	for _, references := range workloads {
		if len(references) < 2 || !slices.ContainsFunc(references[0].Records, isTimed) {
			continue
		}
		plain := f.Apply(references[0])
		for _, other := range f.applyAll(references[1:]) {
			// This is less than a comparison allows, or a jitter of about that size could go
			// unnoticed here, and be a finding there.
			slack := (other.lasted - plain.lasted).Abs() + other.start.Sub(plain.start).Abs() + time.Second
			isNear := func(a, b time.Duration) bool { return (a - b).Abs() <= slack }
			for source, ttls := range sharedTTLs(plain, other) {
				isAgreed, isKnown := f.timed[source]
				f.timed[source] = (isAgreed || !isKnown) && slices.EqualFunc(ttls[0], ttls[1], isNear)
			}
		}
	}
	for source, isAgreed := range f.timed {
		if f.ignored.matches(expiryOf(source).String()) {
			delete(f.timed, source)
		} else if isAgreed {
			hasAgreed = true
		}
	}
	return hasAgreed
}

// sharedTTLs yields the source and the sorted TTLs of each record that two snapshots have equally
// often.
func sharedTTLs(a, b *Snapshot) iter.Seq2[string, [2][]time.Duration] {
	return func(yield func(string, [2][]time.Duration) bool) {
		var shared []string
		for text, class := range a.classes {
			if len(class.ttls) > 0 && b.count(text) == class.count {
				shared = append(shared, text)
			}
		}
		slices.Sort(shared) // so that equal runs show the same difference
		for _, text := range shared {
			class := a.classes[text]
			ttls := [2][]time.Duration{slices.Sorted(slices.Values(class.ttls)), slices.Sorted(slices.Values(b.classes[text].ttls))}
			if !yield(class.source, ttls) {
				return
			}
		}
	}
}

// expiryChanges returns the expiries that have moved. It compares the time that is left, which a
// run can lower by no more than its length, whenever it sets or renews the key.
func (c *comparison) expiryChanges() (all []change) {
	for source, ttls := range sharedTTLs(c.want, c.got) {
		if found, differs := c.timeChange(expiryOf(source), ttls[0], ttls[1]); differs && c.timed[source] {
			all = append(all, found)
		}
	}
	return all
}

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

// Surplus is Difference.Tolerated for the result of Leftovers.
const Surplus = "a failed try or a repeat can leave a surplus key, until it expires, in"

// SurplusOf returns the name by which a user ignores the surplus keys of a source, and none of its
// other keys.
func SurplusOf(source string) string { return column{source, "surplus"}.String() }

// KeptOf returns the name by which a user ignores a source, except that its keys must be deleted
// where the reference deletes them.
func KeptOf(source string) string { return column{source, "kept"}.String() }

// Leftovers returns the surplus keys that Compare passes over. They are no finding.
func (f *Form) Leftovers(before, want, got *Snapshot) Outcome {
	c := &comparison{Form: f, before: before, want: want, got: got}
	var all []Difference
	lacking := want.surplus(got)
	for source, surplus := range got.surplus(want) {
		if i := slices.IndexFunc(surplus, c.isLeftover); i >= 0 && len(surplus) > len(lacking[source]) {
			d := c.extra(got.classes[surplus[i].text].shaped, surplus[i])
			d.Tolerated = Surplus
			all = append(all, d)
		}
	}
	return Of(all...)
}

// Deletion counts the keys of a source that a step finds and whose TTL outlasts it, and those of
// them that it deletes.
type Deletion struct{ Had, Deleted int }

// Deletions returns those of one step by their sources. It goes by the stored keys, since the
// canonical form cannot tell a session that should be gone from one that a repeat has added.
func (f *Form) Deletions(course Course) map[string]Deletion {
	after, end := f.expiringKeys(course.After, 0), f.expiringKeys(course.End, 0)
	all := map[string]Deletion{}
	for key, source := range f.expiringKeys(course.Before, max(0, course.After.Lasted-course.Before.Lasted)) {
		d := all[source]
		d.Had++
		if after[key] == "" || end[key] == "" {
			d.Deleted++
		}
		all[source] = d
	}
	return all
}

// expiringKeys has the source of each key whose TTL exceeds the given one.
func (f *Form) expiringKeys(listing Listing, ttl time.Duration) map[string]string {
	sources := map[string]string{}
	for _, r := range listing.Records {
		if r.TTL > ttl {
			sources[r.Get(state.KeyField)] = f.SourceOf(r)
		}
	}
	return sources
}
