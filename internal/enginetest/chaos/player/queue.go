package player

// A worker that does not follow the protocol is foreign. All that a run knows of its queue comes
// from watching it: the collections that an idle worker polls are the queue's, and the others are
// the service's own.

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// Queue is what the first bench has learned of a foreign queue. All benches of a table share it.
type Queue struct {
	// Foreign says why the workers do not follow the protocol.
	Foreign string
	// Collections has the names of the queue's collections, or patterns for them.
	Collections []string

	polls []poll
	lease atomic.Int64
}

// SetLease sets the time that the queue takes to hand a dead worker's job to another.
func (q *Queue) SetLease(lease time.Duration) { q.lease.Store(int64(lease)) }

// Lease returns that time. It is an assumption until SetLease is called.
func (q *Queue) Lease() time.Duration { return time.Duration(q.lease.Load()) }

// poll is a command that a worker may send again and again.
type poll struct{ verb, collection string }

// repetition says how often, and from when to when, a command was sent.
type repetition struct {
	count       int
	first, last time.Duration
}

// notePoll counts a command. The caller holds the record's lock.
func (l *incarnation) notePoll(verb, collection string, now time.Duration) {
	if l.polls == nil {
		l.polls = map[poll]repetition{}
	}
	seen, ok := l.polls[poll{verb, collection}]
	if !ok {
		seen.first = now
	}
	seen.count++
	seen.last = now
	l.polls[poll{verb, collection}] = seen
}

// A worker is idle once it has sent no new command for pollingTime. A command that it has sent
// minPolls times, over half of that time, is a poll.
const (
	minPolls    = 3
	pollingTime = 5 * time.Second
)

// idlePolls returns the polls of the workers, each with its interval. It returns none while a
// worker still starts, migrates or warms up.
func (r *run) idlePolls() map[poll]time.Duration {
	var running []*incarnation
	for _, p := range r.workers() {
		running = append(running, p.alive(0))
	}
	r.record.mu.Lock()
	defer r.record.mu.Unlock()
	intervals := map[poll]time.Duration{}
	for _, l := range running {
		if l == nil || len(l.polls) == 0 {
			return nil
		}
		for command, seen := range l.polls {
			if r.record.now()-seen.first < pollingTime {
				return nil
			}
			if span := seen.last - seen.first; seen.count >= minPolls && span >= pollingTime/2 {
				intervals[command] = span / time.Duration(seen.count-1)
			}
		}
	}
	return intervals
}

// noticeForeignPolls makes the workers foreign if they are idle, and have sent no command of the
// protocol.
func (r *run) noticeForeignPolls() {
	var names []string
	for command := range r.idlePolls() {
		names = append(names, command.collection)
	}
	slices.Sort(names)
	r.record.mu.Lock()
	defer r.record.mu.Unlock()
	if len(names) > 0 && len(r.record.prefixes) == 0 && r.record.foreign == "" {
		r.record.foreign = "it polls " + strings.Join(slices.Compact(names), ", ") + ", and has no PREFIX.subscriptions"
	}
}

// whyForeign says why the workers do not follow the protocol. It is empty if they do.
func (r *record) whyForeign() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.foreign
}

func (r *record) isForeign() bool { return r.whyForeign() != "" }

// refuseForeign returns an error if the workers are foreign, and the run can judge only by the
// protocol's invariants.
func (r *run) refuseForeign() error {
	why := r.record.whyForeign()
	if why == "" || (r.trial.Load() != nil && r.options.Service.Load == "") {
		return nil
	}
	return fmt.Errorf("%w: your service does not follow the protocol: %s; \"simrun table --worker\" judges it by its own data",
		ErrWorker, why)
}

// learnQueue watches the foreign workers until they are idle.
func (r *run) learnQueue() error {
	var intervals map[poll]time.Duration
	inTime, err := r.wait(startTime, func() bool {
		intervals = r.idlePolls()
		return len(intervals) > 0
	})
	if err != nil {
		return err
	}
	if !inTime {
		return fmt.Errorf("%w: the workers poll no collection", ErrWorker)
	}
	queue := &Queue{Foreign: r.record.whyForeign(), polls: slices.Collect(maps.Keys(intervals))}
	for _, command := range queue.polls {
		if database, _, ok := strings.Cut(command.collection, "/"); ok {
			return r.wrongDatabase("your service", database)
		}
		queue.Collections = append(queue.Collections, command.collection)
	}
	if given := r.options.Service.Queue; len(given) > 0 {
		queue.Collections = slices.Clone(given)
	}
	slices.Sort(queue.Collections)
	queue.Collections = slices.Compact(queue.Collections)
	queue.SetLease(max(assumedLease, slices.Min(slices.Collect(maps.Values(intervals)))))
	r.record.setQueue(queue)
	if r.options.Service.Publisher == "" && r.record.onlyPrefix() == "" {
		return fmt.Errorf("%w: --publish cannot reach your service's queue: %s; give --publisher COMMAND", ErrWorker, queue.Foreign)
	}
	return nil
}

func (r *run) wrongDatabase(who, database string) error {
	return fmt.Errorf("%w: %s works on the database %q, but its connection string names %q; set --database",
		ErrWorker, who, database, r.database.Name())
}

func (r *record) setQueue(queue *Queue) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queue = queue
	r.foreign = queue.Foreign
}

// isOfQueue reports whether a collection is the queue's, and not the service's own. The caller
// holds the lock.
func (r *record) isOfQueue(collection string) bool {
	matches := func(pattern string) bool {
		matched, _ := path.Match(pattern, collection) // the flag has checked the pattern
		return matched
	}
	return r.isOfProtocol(collection) || (r.queue != nil && slices.ContainsFunc(r.queue.Collections, matches))
}

// noteQueueWrite follows the writes of a foreign queue. The last one of a worker that a fault has
// hit has claimed or started its job, so the next of that kind takes the job over.
func (r *record) noteQueueWrite(l *incarnation, point string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	l.lastQueueWrite = point
	if point == r.interrupted && r.takeover == 0 {
		r.takeover = r.now() - r.injectedAt
	}
}

// takeoverTime returns how long after the round's fault that write came, or zero.
func (r *record) takeoverTime() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.takeover
}

// isReady reports whether a worker takes work: it has subscribed to that many topics or, if it is
// foreign, repeated a poll.
func (r *record) isReady(l *incarnation, topics int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.foreign == "" {
		return len(l.setupEvents) > topics
	}
	for command, seen := range l.polls {
		if seen.count > 1 && (r.queue == nil || slices.Contains(r.queue.polls, command)) {
			return true
		}
	}
	return false
}
