package player

// A worker that does not follow the protocol is foreign. All that a run knows of its queue comes
// from watching it: first what an idle worker polls and changes, and then the life of a job.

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

	named []string // the user's patterns for its collections
	polls []poll
	// background has the writes with which idle workers change something, such as a leader's lease.
	// restless has their collections.
	background map[string]bool
	restless   []string
	// maxSkip lets the most frequent of those writes come in time.
	maxSkip time.Duration
	lease   atomic.Int64
}

// SetLease sets the time that the queue takes to hand a dead worker's job to another.
func (q *Queue) SetLease(lease time.Duration) { q.lease.Store(int64(lease)) }

// Lease returns that time. It is an assumption until SetLease is called.
func (q *Queue) Lease() time.Duration { return time.Duration(q.lease.Load()) }

// poll is a command that a worker may send again and again. The wait on a change stream has no
// name.
type poll struct{ name, collection string }

// repetition says how often, and from when to when, a command was sent, and how often it has
// changed something.
type repetition struct {
	count, changes int
	first, last    time.Duration
}

// notePoll counts a command. The caller holds the record's lock.
func (l *incarnation) notePoll(command poll, now time.Duration) {
	if l.polls == nil {
		l.polls = map[poll]repetition{}
	}
	seen, ok := l.polls[command]
	if !ok {
		seen.first = now
	}
	seen.count++
	seen.last = now
	l.polls[command] = seen
}

// noteChange counts the effect of a command, and reports whether idle workers have it too.
func (r *record) noteChange(l *incarnation, step *Step) (isBackground bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	command := poll{step.Name, step.Collection}
	if seen, ok := l.polls[command]; ok && step.Changes {
		seen.changes++
		l.polls[command] = seen
	}
	return r.queue != nil && r.queue.background[step.Name]
}

// awaitRoutine waits until the workers of a known queue send only its polls. One may poll for its
// first topic while it still subscribes to the next.
func (r *run) awaitRoutine() error {
	_, err := r.wait(pollingTime, func() bool {
		var running []*incarnation
		for _, p := range r.workers() {
			running = append(running, p.alive(0))
		}
		r.record.mu.Lock()
		defer r.record.mu.Unlock()
		return !slices.ContainsFunc(running, func(l *incarnation) bool { return l == nil || r.record.isStarting(l) })
	})
	return err
}

// isStarting needs the lock.
func (r *record) isStarting(l *incarnation) bool {
	for command, seen := range l.polls {
		if !slices.Contains(r.queue.polls, command) && r.now()-seen.last < 2*minQuiet {
			return true
		}
	}
	return false
}

// A worker is idle once it has sent no new command for pollingTime. A command that it has sent
// minPolls times, over half of that time, is a poll. shortPollingTime is enough for a worker that
// has changed nothing, and whose own publisher suggests a foreign queue: one that renews a lease
// has written it at its start.
const (
	minPolls         = 3
	pollingTime      = 5 * time.Second
	shortPollingTime = time.Second
)

// idlePolls returns the polls of the workers, and the writes that keep changing something. It
// returns none while a worker still starts, migrates or warms up.
func (r *run) idlePolls() map[poll]repetition {
	var running []*incarnation
	for _, p := range r.workers() {
		running = append(running, p.alive(0))
	}
	r.record.mu.Lock()
	defer r.record.mu.Unlock()
	window := pollingTime
	if s := r.options.Service; s != nil && s.Publisher != "" && !slices.ContainsFunc(running, hasChanged) {
		window = shortPollingTime
	}
	polls := map[poll]repetition{}
	for _, l := range running {
		if l == nil || len(l.polls) == 0 {
			return nil
		}
		for command, seen := range l.polls {
			if r.record.now()-seen.first < window {
				return nil
			}
			isRepeated := seen.count >= minPolls || seen.changes > 1
			if isRepeated && seen.last-seen.first >= window/2 && seen.changes >= polls[command].changes {
				polls[command] = seen
			}
		}
	}
	return polls
}

// hasChanged needs the record's lock.
func hasChanged(l *incarnation) bool {
	return l != nil && slices.ContainsFunc(slices.Collect(maps.Values(l.polls)), func(seen repetition) bool { return seen.changes > 0 })
}

// forgetPolls makes the commands of a job count for nothing, once it is done.
func (r *run) forgetPolls() {
	for _, p := range r.workers() {
		if l := p.alive(0); l != nil {
			r.record.mu.Lock()
			for command, seen := range l.polls {
				seen.changes = min(1, seen.changes)
				seen.count = 1
				seen.first = r.record.now()
				l.polls[command] = seen
			}
			r.record.mu.Unlock()
		}
	}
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

// watchIdleWorkers lets time pass, if that costs little, until a write that comes once a minute has
// shown twice. Frequent writes make that slow, and are known sooner.
func (r *run) watchIdleWorkers() error {
	const enoughChanges = 30
	_, err := r.wait(2*r.sweepTime(), func() bool {
		changes := 0
		for _, step := range r.record.traceSoFar() {
			if step.Changes && step.At > pollingTime {
				changes++
			}
		}
		return changes > enoughChanges
	})
	return err
}

// learnQueue watches the foreign workers until they are idle.
func (r *run) learnQueue() error {
	if err := r.watchIdleWorkers(); err != nil {
		return err
	}
	var polls map[poll]repetition
	inTime, err := r.wait(r.readyTime(), func() bool {
		polls = r.idlePolls()
		return len(polls) > 0
	})
	if err != nil {
		return err
	}
	if !inTime {
		return fmt.Errorf("%w: the workers poll no collection", ErrWorker)
	}
	queue := &Queue{Foreign: r.record.whyForeign(), named: r.options.Service.Queue, background: map[string]bool{}, maxSkip: maxSkip}
	interval := startTime
	for command, seen := range polls {
		queue.polls = append(queue.polls, command)
		interval = min(interval, (seen.last-seen.first)/time.Duration(seen.count-1))
		if seen.changes > 1 {
			queue.background[command.name] = true
			queue.maxSkip = min(queue.maxSkip, max(minSkip, (seen.last-seen.first)/time.Duration(seen.changes)/2))
			queue.restless = withOnce(queue.restless, command.collection)
		}
	}
	queue.SetLease(max(assumedLease, interval))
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
	if r.queue == nil {
		return r.isOfProtocol(collection)
	}
	if life := r.profile.life.Load(); life != nil {
		return slices.Contains(life.Queue, collection) || matchesAny(r.queue.named, collection)
	}
	isPolled := slices.ContainsFunc(r.queue.polls, func(command poll) bool { return command.collection == collection })
	return isPolled || matchesAny(r.queue.named, collection)
}

func matchesAny(patterns []string, collection string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		matched, _ := path.Match(pattern, collection) // the flag has checked the pattern
		return matched
	})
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
