package engine

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/fencepost-sim/fencepost/engine/internal/control"
)

// workers claim attempts and execute them.
type workers struct {
	*core
	work          *work
	news          *news
	subscriptions *subscriptions
	retention     *retention
	deliveries    *deliveries
	endings       *endings
	discovery     *discoverer
	repair        *repair
	doubts        *doubts

	successes batcher[*success]
	handling  int // running handlers
}

// workLoop is a worker: it claims one attempt, executes it, and claims the next.
func (w *workers) workLoop() {
	owner, failures := w.host.NewID(), 0
	owner = owner[:max(0, len(owner)-len(control.OwnerSuffix))] + control.OwnerSuffix
	for !w.closing || len(w.work.offers) > 0 {
		if !w.work.waiting() {
			w.news.gatherNoMore()
		}
		ticket, ok := w.work.take()
		if !ok {
			continue
		}
		err := w.supervise(func() error {
			execution, err := w.acquire(w.context, owner, ticket)
			w.work.done(ticket, execution != nil)
			if execution == nil {
				return err
			}
			return w.execute(execution, owner)
		})
		if failures++; err == nil || errors.Is(err, ErrLeaseLost) {
			failures = 0
			continue
		}
		w.pauseAfter(failures)
		w.work.suspect() // what could not be done is still there
	}
}

// execute runs the attempt, and then those that follow it in its ordered topic.
func (w *workers) execute(x *execution, owner string) (failures error) {
	topic := x.topic
	defer w.work.freeSlot(topic, true)
	for x != nil {
		err := x.run()
		next, nextErr := w.following(x, owner, err)
		failures = errors.Join(failures, err, nextErr)
		x = next
	}
	return failures
}

// acquire leases one attempt that is due, trying the topics in turn. It returns nil if there is
// none. The trouble of one topic is not the others': it is reported, and they have their turn.
func (w *workers) acquire(ctx context.Context, owner string, ticket ticket) (*execution, error) {
	if ticket.offer != nil {
		return w.begin(ctx, ticket.offer, owner)
	}
	var failures, backOff error
	topics := w.subscriptions.rotated(&w.work.turn)
	if likely := slices.Index(topics, ticket.topic); likely > 0 && ticket.topic != w.work.last {
		topics[0], topics[likely] = topics[likely], topics[0] // else it is the others' turn
	}
	slices.SortStableFunc(topics, func(a, b *topicState) int { return w.need(a) - w.need(b) })
	for _, topic := range topics {
		if w.need(topic) == idle {
			continue
		}
		if topic.running >= topic.options.MaxConcurrency {
			topic.skipped = true
			continue
		}
		execution, err := w.claimFrom(ctx, topic, owner, ticket)
		if err == errBatchFailed {
			err, backOff = nil, errBatchFailed
		}
		failures = errors.Join(failures, err)
		if execution != nil {
			w.work.last = topic
			if failures != nil {
				w.report(failures) // not only when the handler has returned
				w.work.suspect()   // what could not be looked at is still there
			}
			return execution, nil
		}
	}
	return nil, cmp.Or(failures, backOff)
}

// claimFrom takes a slot of the topic, and keeps it if there is an attempt to run. Also a panic, of
// a Store for example, gives it back.
func (w *workers) claimFrom(ctx context.Context, topic *topicState, owner string, ticket ticket) (execution *execution, err error) {
	topic.running++ // the slot is taken before the first call gives the turn away
	defer func() {
		if execution == nil {
			w.work.freeSlot(topic, w.work.calls > ticket.calls)
		}
	}()
	claim := w.claimUnordered
	if !topic.options.Unordered {
		claim = w.claimOrdered
	}
	version := w.work.version(topic)
	execution, err = claim(ctx, topic, owner)
	if topic.emptyAt = 0; execution == nil && err == nil {
		topic.emptyAt, topic.idleUntil = version, w.work.rounds+idleRounds*len(w.subscriptions.topics)
	}
	return execution, err
}

// idleRounds is for how many turns of the other topics an empty one is skipped, unless this process
// hears of work for it.
const idleRounds = 8

// The order in which a free worker tries topics.
const (
	unserved = iota // it may have work, and has no worker
	served
	idle // not tried
)

func (w *workers) need(topic *topicState) int {
	switch {
	case topic.emptyAt == w.work.version(topic) && w.work.rounds < topic.idleUntil, topic.subscription.paused:
		return idle
	case topic.running > 0:
		return served
	}
	return unserved
}
