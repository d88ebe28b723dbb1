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
	// The next event with its key has the same ID, and is new to each group that has forgotten it.
	s.deliveriesOfEvent[e.ID] = slices.DeleteFunc(s.deliveriesOfEvent[e.ID], func(d *Delivery) bool { return d.Gone })
	s.handlersOfEvent[e.ID] = slices.DeleteFunc(s.handlersOfEvent[e.ID], func(h *Handler) bool {
		d := s.DeliveryOf(h.DeliveryID)
		return h.Ended && d != nil && d.Gone
	})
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
