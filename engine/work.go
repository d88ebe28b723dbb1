package engine

import (
	"context"
	"slices"

	"github.com/fencepost-sim/fencepost/engine/host"
)

// work is what the workers of a process know about attempts that can be claimed. Every claim that
// finds nothing is a command for nothing, so workers wait until somebody says that there is
// something.
type work struct {
	signal  host.Signal
	resting int      // workers that wait for something to do
	offers  []*offer // for whoever of them comes first
	// the topic of each attempt that this process has made claimable, and that no worker has gone
	// for yet
	known  []*topicState
	added  int  // how many it has made claimable so far
	maybe  bool // there may be others: a pass has seen some, or one was found by chance
	calls  int  // how often somebody has said so, of known ones or of others
	turn   rotation
	last   *topicState // in which somebody has found an attempt
	alerts int         // how often any topic may have got work
	rounds int         // claim commands that found something
	streak int         // claims in a row that found something by chance
}

// offer is an event for one of this process's workers: its delivery exists, and the worker makes
// the first attempt when it begins. It holds a slot of the topic.
type offer struct {
	topic    *topicState
	delivery deliveryDocument
	event    eventDocument
}

// ticket lets a worker go and claim once.
type ticket struct {
	offer *offer      // what to begin with, or nil
	topic *topicState // of an attempt that this process made claimable itself, or nil
	added int         // as it was when the worker went
	calls int         // likewise
}

// suspect says that there may be something to claim.
func (w *work) suspect() {
	w.alerts++
	w.callWorker()
}

// suspectIn is suspect for one topic.
func (w *work) suspectIn(topic *topicState) {
	topic.alerts++
	w.callWorker()
}

// version changes whenever the topic may have got work. It is never zero.
func (w *work) version(topic *topicState) int { return 1 + w.alerts + topic.alerts }

func (w *work) callWorker() {
	w.calls++
	w.lookAgain()
}

func (w *work) lookAgain() {
	w.maybe = true
	w.signal.Broadcast()
}

func (w *work) waiting() bool { return len(w.known) > 0 || w.maybe || len(w.offers) > 0 }

// free is how many workers have nothing to do, and will not have it at once.
func (w *work) free() int {
	busy := len(w.known) + len(w.offers)
	if w.maybe {
		busy++
	}
	return w.resting - busy
}

// freeSlot gives a slot of the topic back. Workers that passed over the topic meanwhile must come
// back if there may be something for them.
func (w *work) freeSlot(topic *topicState, forThem bool) {
	topic.running--
	if topic.skipped && forThem {
		topic.skipped = false
		w.lookAgain() // that is nothing new: two workers would call each other for ever
	}
}

// give hands an event to a worker that is free.
func (w *work) give(o *offer) {
	w.offers = append(w.offers, o)
	w.signal.Broadcast()
}

// take waits until there is something to go for, or until it is woken for another reason.
func (w *work) take() (t ticket, ok bool) {
	t = ticket{added: w.added, calls: w.calls}
	switch {
	case len(w.offers) > 0:
		t.offer, w.offers = w.offers[0], w.offers[1:]
	case len(w.known) > 0:
		t.topic, w.known = w.known[0], w.known[1:]
	case w.maybe:
		w.maybe = false
	default:
		w.resting++
		w.signal.Wait(context.Background(), -1)
		w.resting--
		return t, false
	}
	return t, true
}

// done takes in what came of it. Where something was found by chance there may be more; where
// nothing was found, there is nothing but what became claimable since.
func (w *work) done(t ticket, found bool) {
	switch {
	case t.offer != nil:
	case found && t.topic == nil:
		w.callWorker()
		if w.streak++; w.streak >= backlogStreak && w.last.options.Unordered {
			w.atLeast(w.last, 2) // a batch, whose scan shows how many there are
		}
	case !found:
		w.streak = 0
		w.known = w.known[max(0, len(w.known)-(w.added-t.added)):]
	}
}

// claimable wakes the workers for so many attempts of the topic. Of an ordered topic only the head
// can be claimed; who executes the head goes on with the next.
func (w *work) claimable(topic *topicState, attempts int) {
	if attempts > 0 {
		topic.alerts++
	}
	w.added += attempts
	w.calls += attempts
	switch {
	case attempts == 0:
	case topic.options.Unordered:
		room := mostKnown - len(w.known)
		w.maybe = w.maybe || attempts > room
		w.known = append(w.known, slices.Repeat([]*topicState{topic}, min(attempts, room))...)
		w.signal.Broadcast()
	case topic.running > 0:
		topic.skipped = true
	default:
		w.callWorker()
	}
}

const (
	// mostKnown bounds the memory of a backlog.
	mostKnown = 10_000
	// backlogStreak is how many chance finds in a row suggest a backlog that another process
	// created.
	backlogStreak = 3
)

// atLeast makes sure that so many workers will claim.
func (w *work) atLeast(topic *topicState, workers int) {
	w.claimable(topic, max(0, workers-len(w.known)))
}
