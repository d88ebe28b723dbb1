package queue

// The user's word on a queue. A description is printed in the form in which it is corrected.

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
)

// The keys of a description.
const (
	keyJobs        = "jobs"
	keyLocks       = "locks"
	keyClaim       = "claim"
	keyHandler     = "handler"
	keyEnd         = "end"
	keyBookkeeping = "bookkeeping"
	keyLease       = "lease"
)

var listKeys = []string{keyJobs, keyLocks, keyClaim, keyHandler, keyEnd, keyBookkeeping}

// Corrections replaces parts of a proposed description. The zero value replaces none.
type Corrections struct {
	lists map[string][]string // by key; an empty list says that the queue has no such thing
	lease time.Duration
	named []string // patterns for further collections
}

// Add takes KEY=VALUE. The values of a key add up, and "KEY=" gives it none.
func (c *Corrections) Add(text string) error {
	key, value, ok := strings.Cut(text, "=")
	value = strings.TrimSpace(value)
	switch {
	case ok && key == keyLease:
		lease, err := time.ParseDuration(value)
		if err != nil || lease <= 0 {
			return errors.New("the lease must be a positive duration, such as 5m")
		}
		c.lease = lease
		return nil
	case !ok || !slices.Contains(listKeys, key):
		return fmt.Errorf("must be KEY=VALUE, with one of the keys %s and %s", strings.Join(listKeys, ", "), keyLease)
	}
	if c.lists == nil {
		c.lists = map[string][]string{}
	}
	c.lists[key] = slices.DeleteFunc(withOnce(c.lists[key], value), func(each string) bool { return each == "" })
	return nil
}

// AddCollection takes a pattern for collections that belong to the queue, beside the proposed ones.
func (c *Corrections) AddCollection(pattern string) error {
	if strings.TrimSpace(pattern) == "" {
		return errors.New("must be the name of a collection, in which * matches anything")
	}
	c.named = append(c.named, pattern)
	_, err := path.Match(pattern, "")
	return err
}

// IsEmpty reports whether Add was never called.
func (c *Corrections) IsEmpty() bool { return c.lists == nil && c.lease == 0 }

// Lease returns the given lease, or zero.
func (c *Corrections) Lease() time.Duration { return c.lease }

// Bookkeeping returns the fields and collections that the user takes for the queue's record of
// attempts. If ok is set, nothing else is.
func (c *Corrections) Bookkeeping() (entries []string, ok bool) {
	entries, ok = c.lists[keyBookkeeping]
	return entries, ok
}

func (c *Corrections) isNamed(collection string) bool {
	return collection != "" && slices.ContainsFunc(c.named, func(pattern string) bool {
		matched, _ := path.Match(pattern, collection) // AddCollection has checked the pattern
		return matched
	})
}

// or returns the given list of a key, or else a proposal.
func (c *Corrections) or(key string, proposal []string) []string {
	if given, ok := c.lists[key]; ok {
		return slices.Clone(given)
	}
	return proposal
}

// check rejects a step or a collection that a run without faults does not have. A misspelt one
// would silently take rows away.
func (c *Corrections) check(trace history.Trace) error {
	var steps, collections []string
	for _, step := range trace {
		if step.Writes && step.Process != history.Publisher {
			steps = withOnce(steps, step.Name)
		}
		if step.Writes {
			collections = withOnce(collections, step.Sources()...)
		}
	}
	for _, key := range []string{keyJobs, keyLocks, keyClaim, keyHandler, keyEnd} {
		seen := steps
		if key == keyJobs || key == keyLocks {
			seen = collections
		}
		for _, name := range c.lists[key] {
			if !slices.Contains(seen, name) {
				return fmt.Errorf("--describe %s=%s: a run without faults writes no such thing; it has %q", key, name, seen)
			}
		}
	}
	return nil
}

// YAML returns the description as a key of a gate's file. bookkeeping has what the runs have left
// out as the queue's record of attempts.
func (d *Description) YAML(bookkeeping []string) string {
	lists := map[string][]string{
		keyJobs: slices.DeleteFunc(slices.Clone(d.Collections), func(collection string) bool {
			return slices.Contains(d.Locks, collection) || (d.IsLeftOut(collection) && !d.structures[collection])
		}),
		keyLocks: d.Locks, keyClaim: d.Claims, keyHandler: d.Starts, keyEnd: d.Ends,
		keyBookkeeping: d.Given.or(keyBookkeeping, slices.Concat(bookkeeping, d.LeftOut())),
	}
	var text strings.Builder
	text.WriteString("  describe:\n")
	for _, key := range listKeys {
		var quoted []string
		for _, name := range lists[key] {
			quoted = append(quoted, strconv.Quote(name))
		}
		fmt.Fprintf(&text, "    %s: [%s]\n", key, strings.Join(quoted, ", "))
	}
	if d.Takeover > 0 || d.Given.lease > 0 {
		fmt.Fprintf(&text, "    %s: %v\n", keyLease, d.Lease)
	}
	return text.String()
}
