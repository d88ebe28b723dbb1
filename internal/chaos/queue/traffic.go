package queue

// The first thing that is known of a foreign queue is what its idle workers poll and change.

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
)

// Poll is a command that a worker may send again and again. The wait on a change stream has no
// name.
type Poll struct{ Name, Collection string }

// repetition says how often, and from when to when, a command was sent, and how often it has
// changed something.
type repetition struct {
	count, changes int
	first, last    time.Duration
	// waits says that it blocks until there is work, so it is a poll even if it comes only once.
	waits bool
}

func (r repetition) interval() time.Duration {
	return (r.last - r.first) / time.Duration(max(1, r.count-1))
}

// Traffic counts the commands of one process. The zero value is ready, and safe for concurrent use.
type Traffic struct {
	mu   sync.Mutex
	sent map[Poll]repetition
}

// Note counts a command.
func (t *Traffic) Note(command Poll, now time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.sent == nil {
		t.sent = map[Poll]repetition{}
	}
	seen, ok := t.sent[command]
	if !ok {
		seen.first = now
	}
	seen.count++
	seen.last = now
	t.sent[command] = seen
}

// NoteChange counts the effect of a command that has been noted.
func (t *Traffic) NoteChange(command Poll) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if seen, ok := t.sent[command]; ok {
		seen.changes++
		t.sent[command] = seen
	}
}

// NoteWait marks a command that has been noted as one that waits for work.
func (t *Traffic) NoteWait(command Poll) {
	t.mu.Lock()
	defer t.mu.Unlock()
	seen := t.sent[command]
	seen.waits = true
	t.sent[command] = seen
}

// Forget makes the commands of a job count for nothing, once it is done.
func (t *Traffic) Forget(now time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for command, seen := range t.sent {
		t.sent[command] = repetition{count: 1, changes: min(1, seen.changes), first: now, last: seen.last, waits: seen.waits}
	}
}

func (t *Traffic) has(matches func(Poll, repetition) bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for command, seen := range t.sent {
		if matches(command, seen) {
			return true
		}
	}
	return false
}

// IsPolling reports whether the process has repeated a poll of the queue, or keeps sending any
// other command, as a worker does that waits to become the leader. One that has taken a job
// may send no second poll for a long time.
func (t *Traffic) IsPolling(d *Description) bool {
	return t.has(func(command Poll, seen repetition) bool {
		isIt := func(step history.Step) bool { return cmp.Or(step.Request, step.Name) == command.Name }
		hasJob := seen.changes > 0 && slices.ContainsFunc(d.Life, isIt)
		return hasJob || seen.waits || seen.count > minPolls || (seen.count > 1 && (d.idle == nil || slices.Contains(d.idle, command)))
	})
}

// IsStarting reports whether the process has just sent a command that idle workers do not repeat.
func (t *Traffic) IsStarting(d *Description, now time.Duration) bool {
	const recently = 600 * time.Millisecond
	return t.has(func(command Poll, seen repetition) bool {
		return !slices.Contains(d.idle, command) && now-seen.last < recently
	})
}

// HasStoppedPolling reports whether one of the process's polls is long overdue.
func (t *Traffic) HasStoppedPolling(d *Description, now time.Duration) bool {
	return t.has(func(command Poll, seen repetition) bool {
		isExpected := d.polls[command.Name] && !seen.waits && (!d.IsRelayed || slices.Contains(d.claimRequests(), command.Name))
		return isExpected && seen.count > 1 && now-seen.last > max(d.Lease, 3*seen.interval())
	})
}

// A worker is idle once it has sent no new command for PollingTime. A command that it has sent
// minPolls times, over half of that time, is a poll. shortPollingTime is enough for a worker that
// has changed nothing, and whose own publisher suggests a foreign queue: one that renews a lease
// has written it at its start.
const (
	minPolls         = 3
	PollingTime      = 5 * time.Second
	shortPollingTime = time.Second
)

// The bounds of a skip of the clock. MaxSkip is below the timeouts of MongoDB's cursors and
// sessions.
const (
	MinSkip = 25 * time.Millisecond
	MaxSkip = 8 * time.Minute
)

// Routine has the polls of idle workers, and the writes that keep changing something.
type Routine map[Poll]repetition

// RoutineOf returns nil while a worker still starts, migrates or warms up.
func RoutineOf(workers []*Traffic, now time.Duration, hasOwnPublisher bool) Routine {
	hasChanged := func(t *Traffic) bool { return t.has(func(_ Poll, seen repetition) bool { return seen.changes > 0 }) }
	window := PollingTime
	if hasOwnPublisher && !slices.ContainsFunc(workers, hasChanged) {
		window = shortPollingTime
	}
	routine := Routine{}
	for _, t := range workers {
		t.mu.Lock()
		sent := maps.Clone(t.sent)
		t.mu.Unlock()
		if len(sent) == 0 {
			return nil
		}
		for command, seen := range sent {
			if now-seen.first < window {
				return nil
			}
			isRepeated := seen.count >= minPolls || seen.changes > 1
			if seen.waits || (isRepeated && seen.last-seen.first >= window/2 && seen.changes >= routine[command].changes) {
				routine[command] = seen
			}
		}
	}
	return routine
}

// Collections lists those that the routine works on.
func (r Routine) Collections() (names []string) {
	for command := range r {
		names = withOnce(names, command.Collection)
	}
	slices.Sort(names)
	return names
}

// Describe returns the first description of a foreign queue, which has no life yet. The routine
// must not be empty.
func (r Routine) Describe(whyForeign string, given Corrections) *Description {
	d := &Description{Foreign: whyForeign, Given: given, MaxSkip: MaxSkip, polls: map[string]bool{}}
	interval := 2 * time.Minute
	for command, seen := range r {
		d.idle = append(d.idle, command)
		interval = min(interval, seen.interval())
		if seen.waits || seen.count-seen.changes >= minPolls {
			d.Collections = withOnce(d.Collections, command.Collection)
			d.polls[command.Name] = true
		}
		if seen.changes > 1 {
			d.MaxSkip = min(d.MaxSkip, max(MinSkip, (seen.last-seen.first)/time.Duration(seen.changes)/2))
		}
	}
	d.Watches = d.polls[""]
	delete(d.polls, "")
	slices.Sort(d.Collections)
	d.polled = d.Collections
	d.Lease = cmp.Or(given.lease, max(AssumedLease, interval))
	return d
}
