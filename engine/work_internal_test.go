package engine

import "testing"

// TestAClaimThatFindsNothingCallsOffTheOthers: another process has taken what this one had made
// claimable, and more claims would be for nothing.
func TestAClaimThatFindsNothingCallsOffTheOthers(t *testing.T) {
	w, topic := &work{signal: unheard{}}, &topicState{options: SubscribeOptions{Unordered: true}}
	next := func() ticket {
		ticket, ok := w.take()
		if !ok {
			t.Fatal("there is nothing to go for")
		}
		return ticket
	}
	w.claimable(topic, 3)
	first := next()
	w.claimable(topic, 1) // which it may not have seen
	if w.done(first, false); len(w.known) != 1 {
		t.Errorf("%d claims are still to be made, want one for what came later", len(w.known))
	}
	if w.done(next(), true); w.waiting() {
		t.Error("it goes on though all is found that was known")
	}
	w.suspect()
	if w.done(next(), true); !w.waiting() {
		t.Error("one was found by chance, and it does not look for more")
	}
	if w.done(next(), false); w.waiting() {
		t.Error("nothing was found, and it goes on")
	}
}

// TestWhoFreesTheLastSlotCallsThoseWhoPassedBy has a worker that looks for something in vain, and
// holds the topic's only slot meanwhile. Another one passes over the topic.
func TestWhoFreesTheLastSlotCallsThoseWhoPassedBy(t *testing.T) {
	for name, meanwhile := range map[string]func(*work, *topicState){
		"nothing":        func(*work, *topicState) {},
		"a new attempt":  func(w *work, topic *topicState) { w.claimable(topic, 1) },
		"one was seen":   func(w *work, _ *topicState) { w.suspect() },
		"another's slot": func(w *work, _ *topicState) { w.lookAgain() },
	} {
		w, topic := &work{signal: unheard{}}, &topicState{options: SubscribeOptions{Unordered: true}}
		w.suspect()
		first, _ := w.take()
		topic.running++
		meanwhile(w, topic)
		if w.waiting() {
			second, _ := w.take()
			topic.skipped = true
			w.done(second, false)
		}
		w.freeSlot(topic, w.calls > first.calls)
		w.done(first, false)
		if again, want := w.waiting(), name == "a new attempt" || name == "one was seen"; again != want || topic.running != 0 {
			t.Errorf("%s: somebody looks again: %v; %d slots are taken", name, again, topic.running)
		}
	}
}

// TestWhoRunsAnOrderedTopicGoesOnWithIt makes its next attempt while a handler runs: no other
// worker can claim that one before.
func TestWhoRunsAnOrderedTopicGoesOnWithIt(t *testing.T) {
	w, topic := &work{signal: unheard{}}, &topicState{running: 1}
	if w.claimable(topic, 1); w.waiting() {
		t.Error("another worker goes for it")
	}
	if w.freeSlot(topic, true); !w.waiting() {
		t.Error("nobody goes for it when the handler has ended")
	}
}

// TestWhatNoWorkerTakesKeepsNoSlot has two new events that came while two workers were free. One of
// these has found something else by the time the deliveries exist.
func TestWhatNoWorkerTakesKeepsNoSlot(t *testing.T) {
	shared, work := &core{host: halted{}, store: silent{}}, &work{signal: unheard{}, resting: 1}
	discovery := &discoverer{core: shared, work: work, deliveries: &deliveries{core: shared}}
	topic := &topicState{running: 2, options: SubscribeOptions{Unordered: true}}
	err := discovery.giveAll(t.Context(), topic, []eventDocument{{ID: "a"}, {ID: "b"}}, []deliveryDocument{{eventID: "a"}, {eventID: "b"}})
	if err != nil || len(work.offers) != 1 || topic.running != 1 {
		t.Errorf("%d events are with workers, and hold %d slots; want one of each; %v", len(work.offers), topic.running, err)
	}
}
