package crashtable

// The link between a front end's judge and the world of one run.

import (
	"context"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Subject describes the world of a front end.
type Subject struct {
	Title string
	// Windows names the rows.
	Windows []string
	// Outcomes lists the subject's own outcomes, the worst first.
	Outcomes []string
	// Recovery is the claimed time to recover. Faults outlast it.
	Recovery time.Duration
	// Workers names the processes that compete for work, and Helpers the front end's other ones.
	// Any further process is the user's, and counts as a server.
	Workers, Helpers []string
	// Spans returns the windows of a fault-free run, once that has ended.
	Spans func() []Span
}

// isServer reports whether the user has added a process, as one does for a broker.
func (s *Subject) isServer(process string) bool {
	return !slices.Contains(s.Workers, process) && !slices.Contains(s.Helpers, process)
}

// Moment is a point of a run. Event is the index of the last event of the journal.
type Moment struct {
	Event int
	Time  time.Duration
}

// Actor is one incarnation of a process.
type Actor struct {
	Process string
	Life    int
}

// Run is one run of a subject. The judge's state belongs to no process, so the judge touches it
// only in the functions that it passes to Report, Inspect and Watch. Those never overlap. The other
// methods are for use inside them.
type Run struct {
	Subject
	// Harms lists what has gone wrong so far, and Recovered is the longest wait after a fault.
	Harms     []Harm
	Recovered time.Duration
	// Finished says that the judge has seen the whole run, which no violation or limit has ended.
	Finished bool

	world    *world.World
	start    time.Time
	patience time.Duration
	taken    int // harms
	hits     []Hit
	lives    map[string]int // by process
	read     int            // events
}

// NewRun returns the run of a world that has begun at start. patience extends every deadline.
func NewRun(subject Subject, w *world.World, start time.Time, patience time.Duration) *Run {
	return &Run{Subject: subject, world: w, start: start, patience: patience, lives: map[string]int{}}
}

// Report adds a line to the timeline of the calling process, and calls update in the same step.
func (r *Run) Report(by Actor, text string, update func(Moment)) {
	r.world.Process(by.Process).Instance().Report(text, func() {
		update(Moment{len(r.world.Journal().Events) - 1, r.world.Now()})
	})
}

// Inspect calls read outside the calling process, and leaves no trace in the journal.
func (r *Run) Inspect(read func(Moment)) {
	simos.Detached(func() { read(Moment{len(r.world.Journal().Events) - 1, time.Since(r.start)}) })
}

// Tick is the interval at which a front end polls its judge. It is off the usual periods, so that
// the workload does not run in step with the timers of the code under test.
func (r *Run) Tick() time.Duration {
	return max(470*time.Millisecond, (r.Recovery / 64).Round(time.Millisecond))
}

// Watch is the main function of an observer. It calls step at each tick, until that returns true.
func (r *Run) Watch(ctx context.Context, by Actor, step func(Moment) (done bool)) error {
	for done := false; !done; {
		if err := Sleep(ctx, r.Tick()); err != nil {
			return err
		}
		var news []Harm
		r.Inspect(func(now Moment) {
			known := len(r.Harms)
			done = step(now)
			news = slices.Clone(r.Harms[known:])
		})
		for _, harm := range news {
			r.Report(by, "▶ "+harm.What, func(Moment) {}) // invariants are checked after a report
		}
	}
	r.Inspect(func(Moment) { r.Finished = true })
	return nil
}

// Sleep waits for a duration, or returns the error of ctx if that ends first.
func Sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Add records a harm, unless the run has the same already.
func (r *Run) Add(harm Harm) {
	same := func(h Harm) bool {
		return h.Outcome == harm.Outcome && h.Invariant == harm.Invariant && h.Subject == harm.Subject
	}
	if !slices.ContainsFunc(r.Harms, same) {
		r.Harms = append(r.Harms, harm)
	}
}

// AddForeign records, once the run is over, a violation that the judge has not raised.
func (r *Run) AddForeign(invariant, what string) {
	if !slices.ContainsFunc(r.Harms, func(h Harm) bool { return h.Invariant == invariant }) {
		r.Harms = append(r.Harms, Harm{Outcome: Fails, Invariant: invariant, What: what})
	}
}

// TakeViolations returns the harms since the last call that break a claim.
func (r *Run) TakeViolations() []Harm {
	var broken []Harm
	for _, harm := range r.Harms[r.taken:] {
		if harm.Invariant == "" {
			continue
		}
		citation := journal.Citation{Error: harm.What}
		for _, moment := range harm.Evidence {
			citation.Events = append(citation.Events, moment.Event)
		}
		r.world.Journal().Citations = append(r.world.Journal().Citations, citation)
		broken = append(broken, harm)
	}
	r.taken = len(r.Harms)
	return broken
}

// thawGrace is how long a thawed process has to notice what it has lost. Nothing can stop a frozen
// process from holding a stale belief.
const thawGrace = time.Second

// IsAlive reports whether the incarnation has not died.
func (r *Run) IsAlive(a Actor) bool { return r.world.Process(a.Process).IsAlive(a.Life) }

// IsAwake reports whether the incarnation is alive, and neither frozen nor just thawed.
func (r *Run) IsAwake(a Actor) bool { return r.world.Process(a.Process).IsAwake(a.Life, thawGrace) }

// Waited returns how long there has been no progress since a time, not counting the faults.
func (r *Run) Waited(since, now time.Duration) time.Duration { return now - max(since, r.Calm()) }

// IsQuiet reports whether the claimed time to recover has passed without progress.
func (r *Run) IsQuiet(since, now time.Duration) bool {
	return r.Waited(since, now) > r.Recovery+r.allowance()
}

// IsOverdue is IsQuiet for a deadline whose miss is a violation, which a longer second run extends.
func (r *Run) IsOverdue(since, now time.Duration) bool { return r.IsQuiet(since, now-r.patience) }
