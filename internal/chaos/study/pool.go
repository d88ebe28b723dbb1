package study

// Trials run side by side, on benches that each have their own workers and their own database.

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/bench"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
)

// benchesPerCore limits the benches by default, and so does maxBenches.
const benchesPerCore, maxBenches = 4, 16

// benches returns how many trials may run at once. A service with a single process may not allow a
// second one, as when it listens on a fixed port.
func (c *Options) benches() int {
	switch {
	case c.Database != "":
		return 1
	case c.Parallel > 0:
		return c.Parallel
	case c.Workers == 1 && !c.Service.IsBuiltIn():
		return 1
	}
	return min(benchesPerCore*runtime.GOMAXPROCS(0), maxBenches)
}

// errUnsettled ends a table whose only database has pending work, which would disturb a trial.
var errUnsettled = fmt.Errorf("%w: the service has not recovered", rig.ErrInconclusive)

// pool opens benches as they are needed. After its first error it runs no more trials.
type pool struct {
	ctx     context.Context
	stop    context.CancelCauseFunc
	options player.Options
	profile *bench.Profile
	workers int
	first   *bench.Bench  // it may be closed; what it has learned still holds
	running chan struct{} // a token for each trial that runs
	idle    chan *bench.Bench
	opening chan struct{} // a token for each bench that starts, which takes a whole core

	// isSingleUse gives each trial a new bench, for workers that an earlier trial would mislead.
	isSingleUse atomic.Bool

	// See adapt.
	adapts bool
	mu     sync.Mutex
	size   int // the tokens of running that the pool does not hold itself
	calm   int // rounds without a stall since the size has changed
	shrunk time.Time
}

func (c *Options) openPool(ctx context.Context, profile *bench.Profile) (*pool, error) {
	options, workers, size := c.Options, c.Workers, c.benches()
	first, err := bench.Open(ctx, options, workers, profile)
	if err != nil {
		return nil, err
	}
	if first.Skips() && c.Parallel == 0 { // such trials need a CPU all the time
		size = min(size, runtime.GOMAXPROCS(0)+1)
	}
	p := &pool{
		options: options, profile: profile, workers: workers, first: first, running: make(chan struct{}, size),
		idle: make(chan *bench.Bench, size), opening: make(chan struct{}, runtime.GOMAXPROCS(0)),
	}
	p.ctx, p.stop = context.WithCancelCause(ctx)
	p.idle <- first
	p.adapts = c.Parallel == 0
	for p.size = size; p.adapts && p.size > samples; p.size-- {
		p.running <- struct{}{}
	}
	return p, nil
}

// widen lets a foreign queue's trials begin together, on three benches for each core. They wait for
// whole leases, and a stall spoils few of them.
func (p *pool) widen() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.adapts && p.size < min(cap(p.running), 3*runtime.GOMAXPROCS(0)) {
		p.size++
		<-p.running
	}
}

// stopReusing retires the benches that have had a trial, now and from now on.
func (p *pool) stopReusing() {
	if p.isSingleUse.Swap(true) || p.options.Database != "" {
		return
	}
	for {
		select {
		case used := <-p.idle:
			p.retire(used)
		default:
			return
		}
	}
}

// try runs a trial on a free bench.
func (p *pool) try(trial rows.Trial) (*player.Round, error) {
	p.running <- struct{}{}
	shrinks := false
	defer func() {
		if !shrinks {
			<-p.running
		}
	}()
	if p.ctx.Err() != nil {
		return nil, context.Cause(p.ctx)
	}
	b, round, err := p.run(trial)
	// On an overloaded machine a publisher can time out. What it has published is unknown.
	for try := 1; errors.Is(err, rig.ErrPublisher) && p.options.Database == "" && try < tries; try++ {
		b, round, err = p.run(trial)
	}
	if err != nil {
		p.stop(err)
		return nil, context.Cause(p.ctx)
	}
	shrinks = p.adapt(round)
	switch {
	case p.options.Database != "" && (!round.Settled || !p.flush(b, trial, round)):
		p.stop(errUnsettled)
		p.retire(b)
	case shrinks || (p.options.Database == "" && (p.isSingleUse.Load() || mayHavePendingWork(trial, round))):
		p.retire(b)
	default:
		p.release(b)
	}
	return round, nil
}

// flush reports whether the only database is fit for another trial. If a trial may have left a dead
// worker's lease, or a worker that takes no job, a load that is not judged meets those first.
func (p *pool) flush(b *bench.Bench, trial rows.Trial, round *player.Round) bool {
	if !mayHavePendingWork(trial, round) || (round.Foreign && round.Idled == 0) { // such a queue's records are restored
		return true
	}
	next, err := b.Try(rows.Trial{Outage: round.Idled > 0, IsComplete: p.profile.IsOneJobDone})
	if err != nil {
		p.stop(err)
	}
	return err == nil && next.Settled
}

// run retires the bench after an error.
func (p *pool) run(trial rows.Trial) (*bench.Bench, *player.Round, error) {
	b, err := p.take()
	if err != nil {
		return nil, nil, err
	}
	round, err := b.Try(trial)
	if err != nil {
		p.retire(b)
	}
	return b, round, err
}

// adapt fits the number of benches to what the machine can run: a stall that can cost a lease
// excuses checks, and lengthens every wait. The pool begins small, grows by one after each bench
// has had a calm round, and shrinks by one after a stall. adapt reports whether the round's bench
// is to go, in which case the pool keeps its token.
func (p *pool) adapt(round *player.Round) (shrinks bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.adapts || round.Lasted > time.Since(p.shrunk) { // that stall is answered already
		return false
	}
	if round.HasStalled() {
		p.calm = 0
		if p.size <= samples {
			return false
		}
		p.size--
		p.shrunk = time.Now()
		return true
	}
	p.calm++
	if p.calm >= p.size && p.size < cap(p.running) {
		p.size++
		p.calm = 0
		<-p.running
	}
	return false
}

func mayHavePendingWork(trial rows.Trial, round *player.Round) bool {
	if round.Idled > 0 || !round.Settled { // one of its workers is of no use, or still at work
		return true
	}
	// A job may end before its dead worker's lease of an ordered topic. The next round would see
	// that lease expire without any fault.
	if kind, _ := trial.Fault(); kind == faults.Crash && !round.Foreign && round.Trace.FirstFault() >= 0 {
		return round.Trace[len(round.Trace)-1].At-round.Trace[round.Trace.FirstFault()].At < round.Lease
	}
	return round.Foreign && (!trial.IsComparable() || (trial.IsComplete != nil && !trial.IsComplete(round.Data)))
}

func (p *pool) take() (*bench.Bench, error) {
	select {
	case b := <-p.idle:
		return b, nil
	default:
	}
	select {
	case b := <-p.idle:
		return b, nil
	case p.opening <- struct{}{}:
		return p.open()
	}
}

// open needs a token of p.opening, and returns it.
func (p *pool) open() (*bench.Bench, error) {
	defer func() { <-p.opening }()
	return bench.Open(p.ctx, p.options, p.workers, p.profile)
}

// release keeps a bench for the next trial, if there is room.
func (p *pool) release(b *bench.Bench) {
	select {
	case p.idle <- b:
	default:
		p.retire(b)
	}
}

func (p *pool) retire(b *bench.Bench) {
	if err := b.Close(); err != nil {
		p.options.Warn(err.Error())
	}
}

// close needs all trials to have ended.
func (p *pool) close() {
	var closing sync.WaitGroup
	for len(p.idle) > 0 {
		b := <-p.idle
		closing.Go(func() { p.retire(b) })
	}
	closing.Wait()
	p.stop(nil)
}
