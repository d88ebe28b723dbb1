package search

// The one loop that runs plans. Sources share nothing, and take turns by their weights.

import (
	"cmp"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
)

// source generates plans: by their number, or from the results of earlier runs.
type source struct {
	name   string
	weight int
	// quota is how many plans a complete search has, over all shards. Then come up to extra more.
	quota, extra int
	trial        func(number int) Trial // called concurrently
	// adaptive, if set, replaces those three. It returns nil while it has nothing to try.
	adaptive func() (take func() Trial)
	// observe, if set, is called before each run, and may add hooks. The function that it returns
	// reads the journal, and the one that this returns is called in the order of the plans.
	observe func(Trial, *Hooks) func(*journal.Journal) (learn func())

	// probes marks runs that only gather facts. Their failures do not count.
	probes bool

	credit, taken, ran int
}

func (s *source) number(shard Shard) int { return s.taken*max(1, shard.Of) + shard.Number }

func (s *source) hasNext(shard Shard, beyondQuota bool) bool {
	if s.adaptive != nil {
		return s.adaptive() != nil
	}
	return s.number(shard) < s.quota || beyondQuota && s.number(shard) < s.quota+s.extra
}

// take returns a function for the next plan, so that numbered ones are generated on all cores.
func (s *source) take(shard Shard) (generate func() Trial) {
	number := s.number(shard)
	s.taken++
	if s.adaptive != nil {
		trial := s.adaptive()()
		return func() Trial { return trial }
	}
	return func() Trial { return s.trial(number) }
}

// run is a plan that was started, and then what the search retains of it: journals are too large.
type run struct {
	source   *source
	generate func() Trial
	done     chan struct{}

	err      error
	record   func() bool // nil unless it failed
	learn    func()
	injected []faults.Fault
	hits     []hit
}

// sequence is the state of interleave.
type sequence struct {
	*Searcher
	sources []*source
	// pending are the runs that the sources have not learned from. The first collected of them are
	// in the result already.
	pending            []*run
	collected, started int
	complete           bool // every quota is met
}

// interleave runs the plans of the sources on all cores, until they have none or the search stops.
func (x *Searcher) interleave(sources ...*source) {
	if x.Stopped() {
		return
	}
	q, cores := &sequence{Searcher: x, sources: sources}, runtime.GOMAXPROCS(0)
	work, busy := make(chan *run, cores), make(chan struct{}, cores)
	var workers sync.WaitGroup
	for range cores {
		workers.Go(func() {
			for r := range work {
				x.execute(r)
				close(r.done)
				<-busy
			}
		})
	}
	for {
		busy <- struct{}{}
		next := q.next()
		if next == nil {
			break
		}
		work <- next
	}
	close(work)
	workers.Wait()
	q.collect(len(q.pending))
	extents := q.extents()
	if x.Stages = append(x.Stages, extents...); !q.complete && !x.Stopped() {
		x.Cut = strings.Join(extents, ", ")
	}
}

// next chooses the next run, or returns nil at the end.
func (q *sequence) next() *run {
	for window := lag(q.started); ; window = len(q.pending) - 1 {
		q.collect(len(q.pending) - window)
		for ; len(q.pending) > window; q.pending, q.collected = q.pending[1:], q.collected-1 {
			if learn := q.pending[0].learn; learn != nil {
				learn()
			}
		}
		switch chosen := q.choose(); {
		case chosen != nil && q.isOver():
			return nil
		case chosen != nil:
			r := &run{source: chosen, generate: chosen.take(q.Shard), done: make(chan struct{})}
			q.pending, q.started = append(q.pending, r), q.started+1
			return r
		case len(q.pending) > 0: // their results may give a source more to try
		case q.complete:
			return nil
		default:
			q.complete = true
			return q.next()
		}
	}
}

// choose is a smooth weighted round robin among the sources that have a plan.
func (q *sequence) choose() (chosen *source) {
	total := 0
	for _, s := range q.sources {
		if s.hasNext(q.Shard, q.complete) {
			s.credit, total = s.credit+s.weight, total+s.weight
			if chosen == nil || s.credit > chosen.credit {
				chosen = s
			}
		}
	}
	if chosen != nil {
		chosen.credit -= total
	}
	return chosen
}

func (q *sequence) isOver() bool {
	briefly := !q.KeepGoing && q.Failed && (q.Runs-q.FirstFailure >= runsAfterFailure || time.Since(q.failedAt) > timeAfterFailure)
	enough := !q.exhaustive && (q.failures >= MaxFailures || briefly)
	return q.Err != nil || enough || q.isEnough() || q.started > 0 && !q.Deadline.IsZero() && time.Now().After(q.Deadline)
}

// Stopped reports whether a further sequence would do nothing.
func (x *Searcher) Stopped() bool {
	enough := x.Failed && (!x.KeepGoing || x.failures >= MaxFailures)
	return x.Err != nil || x.Cut != "" || (enough && !x.exhaustive) || x.isEnough()
}

func (x *Searcher) isEnough() bool { return x.IsEnough != nil && x.IsEnough() }

func (x *Searcher) execute(r *run) {
	trial := x.survivable(r.generate())
	var hooks Hooks
	var survey *Survey
	if len(trial.Plan.Faults) > FewFaults {
		survey = &Survey{}
		hooks.Issuing = survey.Issuing
	}
	var read func(*journal.Journal) func()
	if r.source.observe != nil {
		read = r.source.observe(trial, &hooks)
	}
	var j *journal.Journal
	if j, r.record, r.err = x.Run(trial, hooks); r.err != nil {
		return
	}
	defer j.Recycle()
	if r.injected, r.hits = Injected(j), x.hits(trial.Plan.Scene, j, survey); read != nil {
		r.learn = read(j)
	}
}

const progressInterval = 10 * time.Second

// collect adds finished runs to the result, in order. It waits for the first count of the pending.
func (q *sequence) collect(count int) {
	for ; q.collected < len(q.pending); q.collected++ {
		r := q.pending[q.collected]
		if q.collected < count {
			<-r.done
		}
		select {
		case <-r.done:
			q.add(r)
		default:
			return
		}
		if q.Progress != nil && time.Since(q.reported) >= progressInterval {
			q.reported = time.Now()
			q.Progress(strings.Join(q.extents(), ", "))
		}
	}
}

func (x *Searcher) add(r *run) {
	if x.Err = cmp.Or(x.Err, r.err); r.err != nil {
		return
	}
	x.Runs, r.source.ran = x.Runs+1, r.source.ran+1
	if r.record != nil && !r.source.probes && r.record() {
		if x.failures++; !x.Failed {
			x.Failed, x.FirstFailure, x.failedAt = true, x.Runs, time.Now()
		}
		if x.failures >= MaxFailures && x.Causes != nil {
			x.failures = x.Causes()
		}
	}
	for _, fault := range r.injected {
		x.Tried[fault.Kind]++
	}
	x.Covered.add(r.hits)
}

func (q *sequence) extents() (all []string) {
	for _, s := range q.sources {
		if share := q.Shard.Share(s.quota); s.adaptive == nil && share > 0 && s.ran <= share {
			all = append(all, fmt.Sprintf("%d of %d %s", s.ran, share, s.name))
		} else if s.ran > 0 {
			all = append(all, fmt.Sprint(s.ran, " ", s.name))
		}
	}
	return all
}
