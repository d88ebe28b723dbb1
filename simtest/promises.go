package simtest

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// Common invariants. Each is declared while the world is built, and the processes report to it.

// Documents returns a collection of the database of Process.Database, in the order of insertion. It
// panics if a document is no T.
func Documents[T any](w *World, collection string) []T {
	var all []T
	for _, document := range w.World.Documents(collection) {
		var one T
		raw, err := bson.Marshal(document)
		if err == nil {
			err = bson.Unmarshal(raw, &one)
		}
		if err != nil {
			panic(fmt.Sprintf("simtest: a document of %s does not decode into %T: %v", collection, one, err))
		}
		all = append(all, one)
	}
	return all
}

// Insert puts documents into a collection of the same database before the run: the code finds them
// when it starts, and no fault is injected. It panics if one cannot be inserted.
func (w *World) Insert(collection string, documents ...any) {
	for _, one := range documents {
		var document bson.D
		raw, err := bson.Marshal(one)
		if err == nil {
			err = bson.Unmarshal(raw, &document)
		}
		if err == nil {
			err = w.World.Insert(collection, document)
		}
		if err != nil {
			panic(fmt.Sprintf("simtest: World.Insert: %T into %s: %v", one, collection, err))
		}
	}
}

// Holders watches something that one process at a time may have: a lock, or the leadership.
type Holders struct {
	invariant string
	mutex     sync.Mutex
	now       []holder
	any       bool
}

type holder struct {
	process *Process
	since   time.Duration
}

// noticing is how long a process that was frozen has to notice that it is not the holder any more.
// No lock can keep it from believing so for a moment; what counts is what it does then.
const noticing = time.Second

// AtMostOne checks mutual exclusion. A crashed process holds nothing, and one that was frozen
// gets a second to notice.
func (w *World) AtMostOne(name string) *Holders {
	h := &Holders{invariant: name}
	w.mustHear(name, "Enter", "where a process gets it", func() bool { return h.any })
	w.Always(name, func() error {
		var awake []string
		for _, holder := range h.now {
			if holder.process.sim.IsAwake(holder.process.life, noticing) {
				awake = append(awake, fmt.Sprintf("%s since %v", holder.process.Name(), holder.since.Round(time.Millisecond)))
			}
		}
		if len(awake) > 1 {
			return fmt.Errorf("%d at once: %s", len(awake), strings.Join(awake, ", "))
		}
		return nil
	})
	return h
}

// Enter says that the process has it now.
func (h *Holders) Enter(p *Process) {
	defer p.acts(&h.mutex, "▶ enters: "+h.invariant)()
	h.now, h.any = append(h.now, holder{p, p.world.Now()}), true
}

// Leave says that the process has it no longer.
func (h *Holders) Leave(p *Process) {
	defer p.acts(&h.mutex, "■ leaves: "+h.invariant)()
	if i := slices.IndexFunc(h.now, func(one holder) bool { return one.process == p }); i >= 0 {
		h.now = slices.Delete(h.now, i, i+1)
	}
}

// Tally counts what must happen a number of times.
type Tally struct {
	mutex sync.Mutex
	names []string
	times map[string]int
}

// Did says that the process has done it. p may be nil, for what a server of Serve has done.
func (t *Tally) Did(p *Process, name string) {
	defer p.acts(&t.mutex, "▶ did "+name)()
	if t.times[name] == 0 && !slices.Contains(t.names, name) {
		t.names = append(t.names, name)
	}
	t.times[name]++
}

func (w *World) tally(invariant string, names []string) *Tally {
	t := &Tally{names: slices.Clone(names), times: map[string]int{}}
	w.mustHear(invariant, "Did", "where that is done", func() bool {
		t.mutex.Lock()
		defer t.mutex.Unlock()
		return len(t.times) > 0
	})
	return t
}

func (t *Tally) check(wrong func(times int) bool) error {
	t.mutex.Lock() // a server tells of what it has done without asking the world
	defer t.mutex.Unlock()
	for _, name := range t.names {
		if times := t.times[name]; wrong(times) {
			return fmt.Errorf("%s: %d times", name, times)
		}
	}
	return nil
}

// ExactlyOnce checks that each of the jobs, and every other that Tally.Did names, happens once.
func (w *World) ExactlyOnce(invariant string, jobs ...string) *Tally {
	t := w.tally(invariant, jobs)
	w.Always(invariant, func() error { return t.check(func(times int) bool { return times > 1 }) })
	w.Finally(invariant, func() error { return t.check(func(times int) bool { return times != 1 }) })
	return t
}

// AtMostOnce checks that nothing that Tally.Did names happens twice.
func (w *World) AtMostOnce(invariant string) *Tally {
	t := w.tally(invariant, nil)
	w.Always(invariant, func() error { return t.check(func(times int) bool { return times > 1 }) })
	return t
}

// AtLeastOnce checks that each of the jobs has happened when the run is over. It panics if there
// is none: such an invariant could not be violated.
func (w *World) AtLeastOnce(invariant string, jobs ...string) *Tally {
	if len(jobs) == 0 {
		panic(fmt.Sprintf("simtest: AtLeastOnce(%q) names no job; allowed: one job or more", invariant))
	}
	t := w.tally(invariant, jobs)
	w.Finally(invariant, func() error { return t.check(func(times int) bool { return times < 1 }) })
	return t
}

// Sequence checks that numbers are monotonic.
type Sequence struct {
	mutex  sync.Mutex
	last   int64
	any    bool
	equal  bool // is allowed
	broken error
}

// Growing checks that each number that Sequence.Saw reports is larger than those before: a
// counter that hands out numbers, or things that must stay in order.
func (w *World) Growing(invariant string) *Sequence { return w.sequence(invariant, false) }

// NeverFalling is Growing for numbers of which several may be the same: a version that somebody
// reads.
func (w *World) NeverFalling(invariant string) *Sequence { return w.sequence(invariant, true) }

func (w *World) sequence(invariant string, equal bool) *Sequence {
	s := &Sequence{equal: equal}
	w.mustHear(invariant, "Saw", "with each number", func() bool { return s.any })
	w.Always(invariant, func() error { return s.broken })
	return s
}

// Saw reports the next number, which the process was given, or has seen.
func (s *Sequence) Saw(p *Process, number int64) {
	defer p.acts(&s.mutex, fmt.Sprintf("▶ saw %d", number))()
	if s.any && s.broken == nil && (number < s.last || number == s.last && !s.equal) {
		s.broken = fmt.Errorf("%d came after %d", number, s.last)
	}
	s.last, s.any = number, true
}

// Sum is what must be in the database of what was added to it.
type Sum struct {
	mutex       sync.Mutex
	least, most int64
	any         bool
}

// NoLostUpdate checks that the database has, in the end, every acknowledged update,
// and none that was not tried.
func (w *World) NoLostUpdate(invariant string, stored func() int64) *Sum {
	s := &Sum{}
	w.mustHear(invariant, "Add", "around each update", func() bool { return s.any })
	w.Finally(invariant, func() error {
		if now := stored(); now < s.least || now > s.most {
			return fmt.Errorf("%d is stored; after what was tried and acknowledged it must be from %d to %d", now, s.least, s.most)
		}
		return nil
	})
	return s
}

// Add runs an update of the process that adds the amount, and records whether it succeeded.
func (s *Sum) Add(p *Process, amount int64, update func() error) error {
	tried, acknowledged := &s.most, &s.least
	if amount < 0 {
		tried, acknowledged = acknowledged, tried
	}
	s.note(p, tried, amount, "▶ adds %d")
	err := update()
	if err == nil {
		s.note(p, acknowledged, amount, "■ was told that %d is added")
	}
	return err
}

func (s *Sum) note(p *Process, sum *int64, amount int64, remark string) {
	defer p.acts(&s.mutex, fmt.Sprintf(remark, amount))()
	*sum += amount
	s.any = true
}

// Wrong is for answers that a process must never get.
type Wrong struct {
	mutex sync.Mutex
	first error
}

// Never checks that no process sees something: that a file is not found which exists, or that
// somebody reads what was never written.
func (w *World) Never(invariant string) *Wrong {
	wrong := &Wrong{}
	w.Always(invariant, func() error { return wrong.first })
	return wrong
}

// Saw says that the process has seen it, and what it was.
func (w *Wrong) Saw(p *Process, what string) {
	defer p.acts(&w.mutex, "▶ saw "+what)()
	if w.first == nil {
		w.first = fmt.Errorf("%s saw %s", p.Name(), what)
	}
}

// acts is for what a process tells the world, and the story of the run: the dead tell nothing, and
// the frozen wait. What it returns ends that.
func (p *Process) acts(mutex *sync.Mutex, remark string) (over func()) {
	if p != nil {
		p.contact.Remark(remark)
	}
	mutex.Lock()
	return mutex.Unlock
}
