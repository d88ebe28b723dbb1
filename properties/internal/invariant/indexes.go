package invariant

import "slices"

// indexes find the few documents and handlers that a check is about. Without them a check would
// read all that the run has stored, and a run with thousands of events would take minutes. Their
// lists are in journal order.
type indexes struct {
	deliveriesOfEvent map[string][]*Delivery
	deliveriesOfKey   map[orderingKey][]*Delivery // of all groups
	eventsOfKey       map[orderingKey][]*Event
	handlersOfEvent   map[string][]*Handler
	unendedHandlers   []*Handler
}

// orderingKey is a key of a topic. Events without one share the empty name.
type orderingKey struct{ topic, name string }

func (e *Event) lane() orderingKey { return orderingKey{e.Topic, e.orderingKey} }

func newIndexes() indexes {
	return indexes{
		deliveriesOfEvent: map[string][]*Delivery{}, deliveriesOfKey: map[orderingKey][]*Delivery{},
		eventsOfKey: map[orderingKey][]*Event{}, handlersOfEvent: map[string][]*Handler{},
	}
}

func (s *State) addEvent(e *Event) {
	s.events[e.ID] = e
	s.Events = append(s.Events, e)
	s.eventsOfKey[e.lane()] = append(s.eventsOfKey[e.lane()], e)
}

func (s *State) removeEvent(e *Event) {
	isIt := func(other *Event) bool { return other == e }
	s.Events = slices.DeleteFunc(s.Events, isIt)
	s.eventsOfKey[e.lane()] = slices.DeleteFunc(s.eventsOfKey[e.lane()], isIt)
}

func (s *State) addDelivery(d *Delivery) {
	s.deliveries[d.ID] = d
	s.Deliveries = append(s.Deliveries, d)
	s.deliveriesOfEvent[d.EventID] = append(s.deliveriesOfEvent[d.EventID], d)
	if event := s.EventOf(d.EventID); event != nil {
		s.deliveriesOfKey[event.lane()] = append(s.deliveriesOfKey[event.lane()], d)
	}
}

func (s *State) addHandler(h *Handler) {
	s.Handlers = append(s.Handlers, h)
	s.handlersOfEvent[h.EventID] = append(s.handlersOfEvent[h.EventID], h)
	s.unendedHandlers = append(s.unendedHandlers, h)
}

// endHandlers ends the handlers that match.
func (s *State) endHandlers(matches func(*Handler) bool) {
	for _, h := range s.unendedHandlers {
		h.Ended = matches(h)
	}
	s.unendedHandlers = slices.DeleteFunc(s.unendedHandlers, func(h *Handler) bool { return h.Ended })
}
