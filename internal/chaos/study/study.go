// Package study runs the trials of one service on a pool of benches, and collects the evidence for
// package check. It learns the queue's description and the references from runs without faults.
package study

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fencepost-sim/fencepost/internal/chaos/bench"
	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
)

// Options configures a study. Its functions are never called concurrently.
type Options struct {
	player.Options
	Workers int
	// Parallel is how many trials run at once. Zero leaves that to the machine.
	Parallel int
	// Only selects the trials whose names begin with it, and SingleFaults adds those of
	// rows.SingleFaults. Patience is that of each trial that has none.
	Only         string
	SingleFaults bool
	Patience     time.Duration
	Known        *check.Known
	// NeedsProtocol refuses the workers of another queue.
	NeedsProtocol bool
	// Observe returns what the protocol's invariants say of a round.
	Observe func(rows.Trial, *player.Round) check.Observation
	// Status gets what the study is doing, and Found each run with the findings that are certain.
	Status func(string)
	Found  func(check.Row)
}

// Study is what the runs of a table have shown.
type Study struct {
	check.Evidence
	// Profile has the queue's description.
	Profile *bench.Profile

	options Options
	pool    *pool
	horizon time.Duration
	// hasOneJob says that the publisher adds one job, however many it is asked for.
	hasOneJob atomic.Bool

	mu      sync.Mutex // guards the evidence
	learned map[int]func() (*check.Reference, error)
	planned []string // the names of the trials, in the order of the table
}

// tries is how often a run is tried while a stall of the machine spoils it.
const tries = 5

// Run runs a table. After Ctrl-C, or if the service cannot be judged, the evidence has a gap.
func Run(ctx context.Context, options Options) (*Study, error) {
	s := &Study{options: options, Profile: bench.NewProfile(), learned: map[int]func() (*check.Reference, error){}}
	s.Evidence = check.Evidence{
		References: map[int]*check.Reference{}, Known: options.Known, IsPartial: options.Only != "", IsAlone: options.Workers == 1,
	}
	options.Status("starting the workers, and watching them without a job")
	var err error
	if s.pool, err = options.openPool(ctx, s.Profile); err == nil {
		err = s.run()
		s.horizon = s.pool.first.Horizon()
		s.pool.close()
	}
	s.Queue = s.queue()
	slices.SortStableFunc(s.Results, func(a, b check.Result) int {
		return cmp.Compare(slices.Index(s.planned, a.Trial.Name), slices.Index(s.planned, b.Trial.Name))
	})
	for _, host := range options.Service.Routes.Distrusted() {
		s.Gaps = append(s.Gaps, check.Gap{Name: "calls to " + host, Why: "the workers hang up on " + host + " in each TLS handshake, as a " +
			"client does that always gives up, or has its own certificates; let it trust those in $SSL_CERT_FILE, or give it a URL with --url-env NAME"})
	}
	if why := WhyInconclusive(ctx, err); why != "" {
		s.Gaps = append(s.Gaps, check.Gap{Name: "runs", Why: "not all were run: " + why, IsFinal: true})
		return s, nil
	}
	return s, err
}

// WhyInconclusive returns "" for no error, and for one that leaves nothing to report. After Ctrl-C
// the runs so far still count.
func WhyInconclusive(ctx context.Context, err error) string {
	switch {
	case err != nil && ctx.Err() != nil:
		return "interrupted"
	case errors.Is(err, rig.ErrInconclusive):
		return strings.TrimPrefix(err.Error(), rig.ErrInconclusive.Error()+": ")
	}
	return ""
}

func (s *Study) run() error {
	plain, err := s.learn()
	if plain == nil || err != nil {
		return err
	}
	all := rows.Plan(s.queue(), s.options.Workers)
	selected := s.plan(all)
	if err := s.runPlan(all, selected); err != nil {
		return err
	}
	if s.options.SingleFaults || len(selected) == 0 {
		if err := s.runSingleFaults(all, plain); err != nil {
			return err
		}
	}
	return s.runControls(all)
}

// plan returns the trials that the user has selected.
func (s *Study) plan(trials []rows.Trial) []rows.Trial {
	trials = slices.DeleteFunc(slices.Clone(trials), func(trial rows.Trial) bool { return !trial.Begins(s.options.Only) })
	s.planned = append(s.planned, rows.NamesOf(trials)...)
	return trials
}

// runPlan begins with the likeliest failure. Beside it, a foreign queue's first control measures
// the lease, which the other trials need.
func (s *Study) runPlan(all, selected []rows.Trial) error {
	slices.SortStableFunc(selected, func(a, b rows.Trial) int { return cmp.Compare(rows.Risk(a), rows.Risk(b)) })
	if s.queue().IsProtocol() {
		return s.tryEach(selected)
	}
	s.pool.widen()
	control := rows.Named(all, rows.CrashDuringHandler)
	selected = slices.DeleteFunc(slices.Clone(selected), func(trial rows.Trial) bool { return trial.Name == control.Name })
	var group errgroup.Group
	if i := slices.IndexFunc(selected, func(trial rows.Trial) bool { return trial.Name == rows.CrashAfterSideEffect }); i >= 0 {
		likeliest := selected[i]
		selected = slices.Delete(selected, i, i+1)
		group.Go(func() error { _, err := s.try(likeliest); return err })
		time.Sleep(5 * time.Millisecond) // it gets the bench that is ready
	}
	run, err := s.try(control)
	if err == nil {
		s.setLease(run)
		err = s.tryEach(selected)
	}
	return cmp.Or(err, group.Wait())
}

func (s *Study) setLease(control *history.Run) {
	took := control.Trace.Takeover(s.queue().IsTakeover)
	s.Profile.SetQueue(s.queue().WithLease(took))
	if took == 0 && control.Trace.FirstFault() >= 0 {
		s.options.Warn(fmt.Sprintf("no worker took over a dead worker's job within %v; if the queue's lease is longer, "+
			"give it with --describe lease=DURATION", s.pool.first.TakeoverLimit()))
	}
}

// runSingleFaults runs the scenes, which have no fault, and then the faults at the commands that
// they show. Without --single-faults, --only can still select one for a single event.
func (s *Study) runSingleFaults(usual []rows.Trial, plain *history.Run) error {
	q := s.queue()
	scenes, runs := rows.Scenes(q, s.options.Workers, s.options.Service.Concurrency), []*history.Run{plain}
	var trials []rows.Trial
	if s.options.SingleFaults {
		s.plan(scenes)
		runs = make([]*history.Run, len(scenes))
		var group errgroup.Group
		for i, scene := range scenes {
			group.Go(func() (err error) { runs[i], err = s.try(scene); return err })
		}
		if err := group.Wait(); err != nil {
			return err
		}
		if slices.ContainsFunc(runs, func(run *history.Run) bool { return !run.Settled }) {
			return errUnsettled // no fault could be judged
		}
		trials = rows.Hazards(len(s.options.Service.Events)) // they take longest
	}
	trials = slices.DeleteFunc(append(trials, rows.SingleFaults(q, scenes[:len(runs)], runs)...), func(trial rows.Trial) bool {
		return slices.ContainsFunc(usual, func(other rows.Trial) bool { return other.Name == trial.Name || other.Alias == trial.Name })
	})
	selected := s.plan(trials)
	if len(s.planned) == 0 {
		return fmt.Errorf("--only %q: no row and no single fault of this service begins with it. With these flags it has:\n  %s",
			s.options.Only, strings.Join(rows.NamesOf(append(usual, trials...)), "\n  "))
	}
	return s.tryEach(selected)
}

// runControls runs the trials that --only has left out, but without which another cannot be judged.
func (s *Study) runControls(all []rows.Trial) error {
	hasRun := func(name string) bool {
		return slices.ContainsFunc(s.Results, func(r check.Result) bool { return r.Trial.Name == name })
	}
	s.Queue = s.queue()
	for _, trial := range all {
		isNeeded := trial.Name == rows.ErrorEveryTime && hasRun(rows.CrashEveryTime)
		if trial.Name == rows.HandlerError {
			isNeeded = slices.ContainsFunc(s.Results, func(r check.Result) bool { return !r.IsHidden && check.NeedsControls(&s.Evidence, r) })
		}
		if isNeeded && !hasRun(trial.Name) {
			if _, err := s.try(trial); err != nil {
				return err
			}
		}
	}
	return nil
}

// tryEach runs trials side by side, and begins them in their order.
func (s *Study) tryEach(trials []rows.Trial) error {
	var group errgroup.Group
	group.SetLimit(cap(s.pool.running))
	for _, trial := range trials {
		group.Go(func() error { _, err := s.try(trial); return err })
	}
	return group.Wait()
}

// try runs a trial, and adds it to the evidence. It repeats one that a stall has left open.
func (s *Study) try(trial rows.Trial) (*history.Run, error) {
	result := check.Result{Trial: trial, Run: &history.Run{Settled: true, Absent: trial.Absent}}
	if trial.Absent != "" {
		s.add(result, nil, true)
		return result.Run, nil
	}
	want, err := s.referenceOf(trial)
	if err != nil {
		return nil, err
	}
	if want != nil {
		trial.IsComplete = want.IsComplete
	}
	if trial.Column == rows.BatchColumn && s.hasOneJob.Load() {
		result.Run.Absent = rows.OneJob
		s.add(result, nil, true)
		return result.Run, nil
	}
	trial.Patience = cmp.Or(trial.Patience, s.options.Patience)
	for try := 1; ; try++ {
		round, err := s.pool.try(trial)
		if err != nil {
			return nil, err
		}
		result.Run = new(round.Run) // hundreds of journals would fill the memory
		if s.add(result, round, try == tries || round.Slow == 0 || !round.Settled || trial.IsOptional) {
			return result.Run, nil
		}
	}
}

// add keeps a result, unless it has no answer and can be tried again. round is nil if it has not
// run.
func (s *Study) add(result check.Result, round *player.Round, isLast bool) (isKept bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	result.IsHidden = !result.Trial.Begins(s.options.Only) && (result.Run.Settled || result.Trial.IsRow)
	if round != nil {
		result.Observed = s.options.Observe(result.Trial, round)
	}
	s.Queue = s.queue()
	row := check.Preview(&s.Evidence, result)
	if row.Open != "" && !isLast {
		return false
	}
	s.Results = append(s.Results, result)
	if !result.IsHidden {
		s.options.Found(row)
	}
	done := slices.DeleteFunc(slices.Clone(s.Results), func(r check.Result) bool { return r.IsHidden })
	s.options.Status(fmt.Sprintf("%d of %d runs are done", len(done), len(s.planned)))
	return true
}

// referenceOf learns the reference of a trial's load once. It is nil if nothing is to be compared.
func (s *Study) referenceOf(trial rows.Trial) (*check.Reference, error) {
	s.mu.Lock()
	jobs := trial.Jobs()
	hasData, known := s.References[1] != nil, s.References[jobs]
	if s.learned[jobs] == nil {
		s.learned[jobs] = sync.OnceValues(func() (*check.Reference, error) { return s.learnLoad(jobs) })
	}
	learn := s.learned[jobs]
	s.mu.Unlock()
	if !hasData || !trial.IsComparable() {
		return nil, nil
	}
	if known != nil {
		return known, nil
	}
	return learn()
}

// Scope says what the description and the user have left out, and what else the runs have shown.
func (s *Study) Scope() (sentences []string) {
	list := func(what string, names []string) {
		if len(names) > 0 {
			sentences = append(sentences, what+": "+strings.Join(names, ", "))
		}
	}
	service := s.options.Service
	if s.Queue.IsRelayed {
		sentences = append(sentences, fmt.Sprintf("A job counts as lost after %s without progress", check.InWords(s.horizon)))
	}
	if s.hasOneJob.Load() {
		sentences = append(sentences, "No run had several jobs, since "+rows.OneJob)
	}
	list("Left out as the queue's", s.Queue.LeftOut())
	list("Left out as far as idle workers write it too", s.Queue.Idle.Sources)
	list("Answered, but not compared, since they only read", s.Profile.Reads())
	list("Not recorded, because of --allow", service.Routes.Allowed())
	if service.Ignored != nil {
		list("Left out, because of --ignore", service.Ignored.Names())
	}
	return sentences
}

func (s *Study) queue() *queue.Description { return s.Profile.Queue() }
