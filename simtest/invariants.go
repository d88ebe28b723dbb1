package simtest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Common invariants. Each is declared while the world is built, and processes report to it.

// Holders tracks which processes hold an exclusive resource, such as a lock or leadership.
// [World.AtMostOne] creates it.
type Holders struct {
	invariant string
	mutex     sync.Mutex
	current   []holder
	reported  bool
}

type holder struct {
	process *Process
	since   time.Duration
}

// thawGrace is how long a thawed process has to notice that it lost the resource. No lock can
// prevent a brief stale belief; what matters is what the process does next.
const thawGrace = time.Second

// AtMostOne checks mutual exclusion: at most one process is between [Holders.Enter] and
// [Holders.Leave] at any time. A crashed process holds nothing. A frozen one does not count until a
// second after it thaws, which gives it time to notice its loss. The result counts the runs
// that pass only for that reason, in [Report.Excused].
//
// Such a holder can still write, and only the resource can stop it. To check that, let the resource
// report the fencing token of each write that it accepts to [World.NeverFalling].
func (w *World) AtMostOne(name string) *Holders {
	h := &Holders{invariant: name}
	w.requireReport(name, "Enter", "where a process gets it", func() bool { return h.reported })
	w.Always(name, func() error {
		var awake []string
		alive := 0
		for _, holder := range h.current {
			if holder.process.core.IsAlive(holder.process.incarnation) {
				alive++
			}
			if holder.process.core.IsAwake(holder.process.incarnation, thawGrace) {
				awake = append(awake, fmt.Sprintf("%s since %v", holder.process.Name(), holder.since.Round(time.Millisecond)))
			}
		}
		if len(awake) > 1 {
			return fmt.Errorf("%d at once: %s", len(awake), strings.Join(awake, ", "))
		}
		if alive > 1 && !slices.Contains(w.excused, name) {
			w.excused = append(w.excused, name)
		}
		return nil
	})
	return h
}

// Enter reports that p has acquired the resource.
func (h *Holders) Enter(p *Process) {
	p.report(&h.mutex, "▶ enters: "+h.invariant, func() {
		h.current, h.reported = append(h.current, holder{p, p.world.Now()}), true
	})
}

// Leave reports that p no longer holds the resource.
func (h *Holders) Leave(p *Process) {
	p.report(&h.mutex, "■ leaves: "+h.invariant, func() {
		if i := slices.IndexFunc(h.current, func(one holder) bool { return one.process == p }); i >= 0 {
			h.current = slices.Delete(h.current, i, i+1)
		}
	})
}

// Tally counts how often each job is done. [World.ExactlyOnce], [World.AtMostOnce] and
// [World.AtLeastOnce] create it.
type Tally struct {
	world   *World
	mutex   sync.Mutex
	names   []string
	times   map[string]int
	first   map[string]finding.Effect
	repeats []*breach // since the last check
}

// Did reports that p has done the named job. A handler of [World.Serve] passes nil for p. No fault
// is injected inside the call, so work that was done is always counted.
func (t *Tally) Did(p *Process, name string) {
	from := originOf(p)
	p.report(&t.mutex, "▶ did "+name, func() {
		if t.times[name] == 0 && !slices.Contains(t.names, name) {
			t.names = append(t.names, name)
		}
		t.times[name]++
		switch t.times[name] {
		case 1:
			t.first[name] = t.world.effectOf(p)
		case 2:
			t.repeats = append(t.repeats, &breach{subject: name, origin: from, first: t.first[name]})
		}
	})
}

func (w *World) tally(invariant string, names []string) *Tally {
	t := &Tally{world: w, names: slices.Clone(names), times: map[string]int{}, first: map[string]finding.Effect{}}
	w.tallies = append(w.tallies, t)
	w.requireReport(invariant, "Did", "where that is done", func() bool {
		t.mutex.Lock()
		defer t.mutex.Unlock()
		return len(t.times) > 0
	})
	return t
}

// repeated returns each job that was done again, once.
func (t *Tally) repeated() (err error) {
	t.mutex.Lock() // servers report without waiting for the scheduler
	defer t.mutex.Unlock()
	for _, b := range t.repeats {
		b.error = fmt.Errorf("%s: %d times", b.subject, t.times[b.subject])
		err = errors.Join(err, b)
	}
	t.repeats = nil
	return err
}

func (t *Tally) missing() (err error) {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	for _, name := range t.names {
		if t.times[name] == 0 {
			err = errors.Join(err, &breach{error: fmt.Errorf("%s: 0 times", name), subject: "missing " + name, missing: true})
		}
	}
	return err
}

func (t *Tally) isIncomplete() bool {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return len(t.times) < len(t.names) && slices.ContainsFunc(t.names, func(name string) bool { return t.times[name] == 0 })
}

// ExactlyOnce checks that no job is reported to [Tally.Did] twice, and that each of the listed jobs
// has been reported by the end of the run. It waits for them as [World.AtLeastOnce] does.
func (w *World) ExactlyOnce(invariant string, jobs ...string) *Tally {
	t := w.tally(invariant, jobs)
	w.Always(invariant, t.repeated)
	w.Finally(invariant, func() error { return errors.Join(t.repeated(), t.missing()) })
	return t
}

// AtMostOnce checks that no job is reported to [Tally.Did] twice.
func (w *World) AtMostOnce(invariant string) *Tally {
	t := w.tally(invariant, nil)
	w.Always(invariant, t.repeated)
	return t
}

// AtLeastOnce checks that each of the jobs has been reported to [Tally.Did] by the end of the run.
// Unless the test calls [World.Until], a run goes on while one is missing, up to Options.Limit.
//
// It panics if no job is listed, because the invariant could never be violated.
//
// A run does not wait for a job that is done during the shutdown, or whose loss is accepted. One
// that had to wait is repeated with a SIGTERM at the moment when the wait would begin, and the jobs
// must still get done. That signal spares clients, drivers, and the processes for which the options
// exclude it, unless they exclude every process as a whole. If the second run cannot be judged, the
// test passes only in part.
func (w *World) AtLeastOnce(invariant string, jobs ...string) *Tally {
	if len(jobs) == 0 {
		panic(fmt.Sprintf("simtest: AtLeastOnce(%q) names no job, so it could never be violated", invariant))
	}
	t := w.tally(invariant, jobs)
	w.Finally(invariant, t.missing)
	return t
}

// Sequence checks that numbers are monotonic. [World.Growing] and [World.NeverFalling] create it.
type Sequence struct {
	mutex      sync.Mutex
	last       int64
	reported   bool
	allowEqual bool
	breaches
}

// Growing checks that the numbers reported to [Sequence.Saw] strictly increase, as fencing tokens
// or the positions of ordered messages must. Each is compared with the last one that any process
// has reported, so declare one Sequence for each process that has its own order.
func (w *World) Growing(invariant string) *Sequence { return w.sequence(invariant, false) }

// NeverFalling checks that the numbers reported to [Sequence.Saw] never decrease, such as the
// versions that a reader sees. Unlike [World.Growing], it allows repeats.
func (w *World) NeverFalling(invariant string) *Sequence { return w.sequence(invariant, true) }

func (w *World) sequence(invariant string, allowEqual bool) *Sequence {
	s := &Sequence{allowEqual: allowEqual}
	w.requireReport(invariant, "Saw", "with each number", func() bool { return s.reported })
	w.Always(invariant, s.take)
	return s
}

// Saw reports the next number that p has received or read.
func (s *Sequence) Saw(p *Process, number int64) {
	from := originOf(p)
	p.report(&s.mutex, fmt.Sprintf("▶ saw %d", number), func() {
		if s.reported && (number < s.last || number == s.last && !s.allowEqual) {
			s.add(from, "", fmt.Errorf("%d came after %d", number, s.last))
		}
		s.last, s.reported = number, true
	})
}

// Sum checks that a stored total includes every acknowledged update. [World.NoLostUpdate] creates
// it.
type Sum struct {
	mutex     sync.Mutex
	low, high int64
	reported  bool
}

// NoLostUpdate checks that, at the end of the run, the total that stored returns includes every
// acknowledged update and none that was never attempted. An update that failed may or may not
// count. The total must start at zero, and each update must go through [Sum.Add].
func (w *World) NoLostUpdate(invariant string, stored func() int64) *Sum {
	s := &Sum{}
	w.requireReport(invariant, "Add", "around each update", func() bool { return s.reported })
	w.Finally(invariant, func() error {
		switch total := stored(); {
		case total >= s.low && total <= s.high:
			return nil
		case s.low == s.high:
			return fmt.Errorf("%d is stored; after what was acknowledged it must be %d", total, s.low)
		default:
			return fmt.Errorf("%d is stored; after what was tried and acknowledged it must be from %d to %d", total, s.low, s.high)
		}
	})
	return s
}

// Add calls update, which must add amount to the stored total, and returns its error. The update
// counts as acknowledged if the error is nil.
func (s *Sum) Add(p *Process, amount int64, update func() error) error {
	tried, acknowledged := &s.high, &s.low
	if amount < 0 {
		tried, acknowledged = acknowledged, tried
	}
	s.record(p, tried, amount, "▶ adds %d")
	err := update()
	if err == nil {
		s.record(p, acknowledged, amount, "■ was told that %d is added")
	}
	return err
}

func (s *Sum) record(p *Process, sum *int64, amount int64, remark string) {
	p.report(&s.mutex, fmt.Sprintf(remark, amount), func() {
		*sum += amount
		s.reported = true
	})
}

// Wrong receives reports of things that must never happen. [World.Never] creates it.
type Wrong struct {
	mutex sync.Mutex
	breaches
}

// Never declares an invariant that any call of [Wrong.Saw] violates. Use it for results that a
// process must never get, such as reading a value that was never written.
func (w *World) Never(invariant string) *Wrong {
	wrong := &Wrong{}
	w.Always(invariant, wrong.take)
	return wrong
}

// Saw reports that p has seen something forbidden. what is the subject of the finding.
func (w *Wrong) Saw(p *Process, what string) {
	from := originOf(p)
	p.report(&w.mutex, "▶ saw "+what, func() { w.add(from, what, fmt.Errorf("%s saw %s", p.Name(), what)) })
}

// breaches are the violations that reports have shown since an invariant was last checked.
type breaches struct{ pending *[]error } // a pointer keeps the invariants comparable

func (b *breaches) add(from origin, subject string, err error) {
	if b.pending == nil {
		b.pending = new([]error)
	}
	*b.pending = append(*b.pending, &breach{error: err, subject: subject, origin: from})
}

func (b *breaches) take() (err error) {
	if b.pending != nil {
		err, b.pending = errors.Join(*b.pending...), nil
	}
	return err
}

// report adds the remark to the timeline, and updates an invariant under its mutex. Other
// goroutines may run meanwhile, but the process does not die. A frozen one waits until it thaws.
func (p *Process) report(mutex *sync.Mutex, remark string, update func()) {
	locked := func() {
		mutex.Lock()
		defer mutex.Unlock()
		update()
	}
	if p == nil {
		simos.Note(remark)
		locked()
		return
	}
	p.contact.Report(remark, locked)
}
