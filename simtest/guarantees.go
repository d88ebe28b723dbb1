package simtest

// Ready-made checks of what stores and queues guarantee. They judge only by what clients did and
// were told: a write that returned an error may or may not have happened.

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
)

// writes records when each write began and was acknowledged.
type writes struct {
	mutex sync.Mutex
	clock int // counts those events: many share an instant of virtual time
	ids   []string
	began map[string]int
	acked map[string]int
	breaches
}

func (s *writes) write(p *Process, verb, id string, call func() error) error {
	p.report(&s.mutex, "▶ "+verb+" "+id, func() {
		if s.clock++; s.began == nil {
			s.began, s.acked = map[string]int{}, map[string]int{}
		}
		if s.began[id] == 0 {
			s.ids, s.began[id] = append(s.ids, id), s.clock
		}
	})
	err := call()
	if err == nil {
		p.report(&s.mutex, "■ acknowledged: "+id, func() {
			if s.clock++; s.acked[id] == 0 {
				s.acked[id] = s.clock
			}
		})
	}
	return err
}

func (s *writes) precedes(a, b string) bool { return s.acked[a] > 0 && s.acked[a] < s.began[b] }

// Records checks that acknowledged writes survive. [World.Durable] creates it.
type Records struct {
	writes
	scanned bool
}

// Durable checks that every scan returns the records that were acknowledged before it began,
// whatever has crashed since, and none that was never written. Records are never overwritten or
// deleted; for those that are, use package linearizable.
func (w *World) Durable(invariant string) *Records {
	w.guarantees = append(w.guarantees, invariant)
	r := &Records{}
	w.requireReport(invariant, "Scan", "after an acknowledged Write", func() bool { return r.scanned })
	w.Always(invariant, r.take)
	return r
}

// Write calls write, which must store a record with the unique ID, and returns its error.
func (r *Records) Write(p *Process, id string, write func() error) error {
	return r.write(p, "writes", id, write)
}

// Scan calls scan, which must return the IDs of all records, and returns its error.
func (r *Records) Scan(p *Process, scan func() (ids []string, err error)) error {
	from, began := originOf(p), 0
	p.report(&r.mutex, "▶ scans", func() { began = r.clock })
	ids, err := scan()
	if err != nil {
		return err
	}
	p.report(&r.mutex, fmt.Sprintf("■ has scanned %d records", len(ids)), func() {
		r.scanned = r.scanned || len(r.acked) > 0
		found := map[string]bool{}
		for _, id := range ids {
			if found[id] = true; r.began[id] == 0 {
				r.add(from, "never written", fmt.Errorf("%.80q was never written", id))
			}
		}
		if i := slices.IndexFunc(r.ids, func(id string) bool { return r.acked[id] > 0 && r.acked[id] <= began && !found[id] }); i >= 0 {
			r.add(from, "lost", fmt.Errorf("%s was acknowledged, but is lost", r.ids[i]))
		}
	})
	return nil
}

// Stream checks what the consumers of a log, a topic or a watch receive. [World.Ordered] creates
// it.
type Stream struct {
	writes
	received map[string][]string // by consumer
}

// Ordered checks that each consumer receives messages once, without gaps, in the order in which
// they were published, and in the same order as the other consumers. The listed consumers must have
// received every acknowledged message by the end of the run. Others may begin and stop anywhere.
func (w *World) Ordered(invariant string, consumers ...string) *Stream {
	w.guarantees = append(w.guarantees, invariant)
	s := &Stream{received: map[string][]string{}}
	w.requireReport(invariant, "Received", "for each message", func() bool { return len(s.received) > 0 })
	w.Always(invariant, s.take)
	w.Finally(invariant, func() (err error) {
		for _, consumer := range consumers {
			missing := func(id string) bool { return s.acked[id] > 0 && !slices.Contains(s.received[consumer], id) }
			if i := slices.IndexFunc(s.ids, missing); i >= 0 {
				err = errors.Join(err, About("incomplete", fmt.Errorf("%s never received %s", consumer, s.ids[i])))
			}
		}
		return err
	})
	return s
}

// Publish calls publish, which must send a message with the unique ID, and returns its error.
func (s *Stream) Publish(p *Process, id string, publish func() error) error {
	return s.write(p, "publishes", id, publish)
}

// Received reports the next message of a consumer. One that starts over after a crash needs a new
// name, such as one with [Process.Life].
func (s *Stream) Received(p *Process, consumer, id string) {
	from := originOf(p)
	p.report(&s.mutex, fmt.Sprintf("▶ %s receives %s", consumer, id), func() {
		if subject, problem := s.judge(consumer, id); problem != "" {
			s.add(from, subject, fmt.Errorf("%s received %.80s %s", consumer, id, problem))
		}
		s.received[consumer] = append(s.received[consumer], id)
	})
}

func (s *Stream) judge(consumer, id string) (subject, problem string) {
	earlier := s.received[consumer]
	switch {
	case s.began[id] == 0:
		return "never published", "which was never published"
	case slices.Contains(earlier, id):
		return "duplicate", "twice"
	case len(earlier) == 0:
		return "", ""
	}
	if i := slices.IndexFunc(earlier, func(other string) bool { return s.precedes(id, other) }); i >= 0 {
		return "order", fmt.Sprintf("after %s, which was published later", earlier[i])
	}
	for _, other := range s.ids {
		if s.precedes(earlier[0], other) && s.precedes(other, id) && !slices.Contains(earlier, other) {
			return "gap", "but not " + other
		}
	}
	last := earlier[len(earlier)-1]
	for _, peer := range slices.Sorted(maps.Keys(s.received)) {
		if at := slices.Index(s.received[peer], id); at >= 0 && slices.Contains(s.received[peer][at:], last) {
			return "order", fmt.Sprintf("after %s, unlike %s", last, peer)
		}
	}
	return "", ""
}

// Replicas checks convergence. [World.Converge] creates it.
type Replicas struct {
	mutex  sync.Mutex
	states map[string]string
}

// Converge checks that the last states which [Replicas.Has] reports are equal at the end of the
// run. Report them once the writes have had time to spread, such as in Workload.Healed.
func (w *World) Converge(invariant string) *Replicas {
	w.guarantees = append(w.guarantees, invariant)
	r := &Replicas{states: map[string]string{}}
	w.requireReport(invariant, "Has", "for two or more replicas", func() bool { return len(r.states) > 1 })
	w.Finally(invariant, func() error {
		names := slices.Sorted(maps.Keys(r.states))
		for _, name := range names {
			if first := names[0]; r.states[name] != r.states[first] {
				return About("diverged", fmt.Errorf("%s has %.200q, but %s has %.200q", first, r.states[first], name, r.states[name]))
			}
		}
		return nil
	})
	return r
}

// Has reports the state of a replica, or a hash of it.
func (r *Replicas) Has(p *Process, replica, state string) {
	p.report(&r.mutex, fmt.Sprintf("▶ %s has %.80q", replica, state), func() { r.states[replica] = state })
}
