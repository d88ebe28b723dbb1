// Package bench runs the trials of a crash table. A bench is a running service with a database of
// its own. A trial publishes a few events to it, injects one fault, and waits until nothing happens
// any more. Each is a round of its own, so the workers start only once for many trials.
package bench

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
)

// Bench runs one trial after another. It implements player.Director.
type Bench struct {
	// WarmUp is a round without a fault. It has shown the service's lease, its collections, and
	// whether its handler is visible. It is nil for a foreign queue.
	WarmUp *player.Round

	run     *player.Run
	service *player.Service
	profile *Profile
	trial   atomic.Pointer[rows.Trial]
	stage   atomic.Pointer[stage] // of the current load; nil before the first
	log     log
	records *records
	workers int

	// Only the goroutine that drives the bench uses these. See pace.
	isIdling           bool
	pacedAt, calmUntil time.Duration
	// cutShort says why the current trial has not waited long enough for what it lacks, or is
	// empty.
	cutShort string
}

// Open prepares the workers of options.Service. The first bench of a profile learns what they do
// without a job.
func Open(ctx context.Context, options player.Options, workers int, profile *Profile) (_ *Bench, err error) {
	b := &Bench{service: options.Service, profile: profile, workers: workers}
	b.trial.Store(&rows.Trial{})
	options.HasTrials = true
	options.Names = &profile.names
	options.Relay = b
	if b.run, err = player.Start(ctx, options, workers, b); err != nil {
		return nil, err
	}
	b.run.Pace = b.pace
	b.run.LimitWorkers(0)
	b.records = newRecords(allStores{mongo: &mongoStore{run: b.run}, servers: b.run.Servers})
	if err = b.prepareData(); err == nil {
		err = b.warmUp()
	}
	if err != nil {
		return nil, errors.Join(err, b.run.Close())
	}
	b.run.ForgetVisits() // no trial can reach what a worker sends only at its start
	return b, nil
}

// Queue returns what is known of the queue.
func (b *Bench) Queue() *queue.Description { return b.profile.Queue() }

// Jobs returns the number of events in each topic of the current trial.
func (b *Bench) Jobs() int { return b.trial.Load().Jobs() }

// IsOfProtocol reports whether a collection is one of the protocol's.
func (b *Bench) IsOfProtocol(collection string) bool {
	return !b.run.IsForeign() && b.run.Journal.Owns(collection)
}

// Close stops the workers, and drops a database that the user has not named.
func (b *Bench) Close() error {
	if s := b.stage.Load(); s != nil {
		s.over.set()
	}
	if b.run.Context.Err() == nil && !b.run.Skips() { // a server of its own ends with the bench
		b.stopAll()
	}
	return b.run.Close()
}

func (b *Bench) stopAll() {
	b.log.noteStep(b.run.Now())
	b.run.StopAll()
}

// Try runs a trial. Its fault was not injected if the round has no Faults. After a round that has
// not settled, the bench is unfit for another.
func (b *Bench) Try(trial rows.Trial) (*player.Round, error) {
	r, began := b.run, time.Now()
	if trial.Script.FailsTopic && len(r.Journal.PostedTopics()) < 2 {
		trial.Unfit = "it needs two topics whose handlers post to " + history.HandlerVariable
	}
	if trial.Unfit != "" {
		return &player.Round{Run: history.Run{Settled: true, Unreached: trial.Unfit}}, nil
	}
	if err := b.begin(&trial); err != nil {
		return nil, err
	}
	settled, err := b.loadUntilFault(&trial)
	if err != nil {
		return nil, err
	}
	unreached := ""
	if trial.Expires && settled {
		if unreached, err = b.expireHistory(); err != nil {
			return nil, err
		}
	}
	round, err := b.finish(settled)
	if err != nil {
		return nil, err
	}
	round.Lasted = time.Since(began)
	round.Unreached = cmp.Or(unreached, b.cutShort)
	victim := b.describe(&trial, round)
	if round.Data, err = b.listData(); err != nil {
		return nil, err
	}
	err = b.probe(&trial, round, victim)
	if failure := r.TakeError(); failure != nil { // no wait has seen it
		return nil, failure
	}
	return round, err
}

// begin waits for the workers, and plans the trial's faults.
func (b *Bench) begin(trial *rows.Trial) error {
	r := b.run
	if err := b.staff(trial.IsAlone); err != nil {
		return err
	}
	await := r.AwaitWorkers
	if trial.Drops() {
		await = r.AwaitStreams
	}
	if err := await(); err != nil {
		return err
	}
	if trial.Skews { // only a later event that looks older can mislead a queue
		before := &rows.Trial{IsComplete: trial.IsComplete}
		b.trial.Store(before)
		if _, err := b.load(before); err != nil {
			return err
		}
	}
	b.log.take() // what idle workers have done since the last trial
	b.trial.Store(trial)
	b.cutShort = ""
	r.ResetLongestStall()
	r.Faults.ExpectOne(b.service.Load != "")
	r.Plan(trial.Faults...)
	return nil
}

func (b *Bench) finish(hasSettled bool) (*player.Round, error) {
	r := b.run
	b.stage.Load().over.set()
	timeout := r.RecoveryLimit()
	if !hasSettled {
		timeout = 0 // it has passed already
	}
	settled, err := r.Drain(timeout)
	if err != nil {
		return nil, err
	}
	return r.EndRound(settled && (hasSettled || !r.IsForeign()), false)
}

// describe adds to a round its trace, and what came of its trial's fault. It returns the first
// worker that has had a fault, or nil.
func (b *Bench) describe(trial *rows.Trial, round *player.Round) (victim *rig.Program) {
	s := b.stage.Load()
	active := b.log.times().active
	round.Trace, victim = b.log.take()
	round.TriedFairness, round.Starved = s.fairness()
	round.HasRival = s.Kind == faults.Freeze && s.rival.isSet()
	running, _ := b.run.RunningWorkers()
	round.Watches = slices.ContainsFunc(running, (*player.Process).Watches)
	if fault := round.Trace.FirstFault(); fault >= 0 {
		round.Recovery = max(0, active-round.Trace[fault].At)
	}
	switch hasFault := len(round.Faults) > 0; {
	case hasFault && s.CrashesAfterError && s.holds(func() bool { return !s.hasCrashed }):
		round.Absent = "the queue records no error, and waits for the lease to expire"
	case hasFault:
	case trial.Skews:
		round.Unreached = "the publisher has written no reading of its clock"
	case s.RefusesPolls:
		round.Unreached = "no worker has polled"
	case trial.Experiment.At != "":
		round.Unreached = "no worker has taken the step " + s.At
	case trial.Drops() && !round.Watches:
		round.Absent = rows.NoStream
	case trial.Drops():
		round.Unreached = "no worker got a notification"
	case len(trial.Faults) > 0:
		round.Unreached = "its command was not sent again"
	}
	return victim
}

// probe offers a job to the worker that has had the fault, and to each other that has stopped
// polling. One healthy worker would otherwise hide that the others take no work.
func (b *Bench) probe(trial *rows.Trial, round *player.Round, victim *rig.Program) error {
	q := b.Queue()
	if victim == nil || !round.Settled || !trial.IsComparable() || (!round.Foreign && !trial.Probes) {
		return nil
	}
	if round.Foreign && trial.IsComplete != nil && !trial.IsComplete(round.Data) { // work may be pending
		return nil
	}
	var suspects []*rig.Program
	if trial.Probes && trial.Events <= 1 {
		suspects = append(suspects, victim)
	}
	running, _ := b.run.RunningWorkers()
	for _, p := range running {
		// Workers with different commands may have different roles, and only some take jobs.
		takesJobs := len(b.service.Workers) == 1 || p.Program == victim
		if takesJobs && p.Traffic.HasStoppedPolling(q, b.run.Now()) && !slices.Contains(suspects, p.Program) {
			suspects = append(suspects, p.Program)
		}
	}
	for _, worker := range suspects {
		offer := history.Step{At: b.run.Now(), Process: worker.Name, Kind: history.Remark, Name: "is offered a job, while the other workers are held"}
		next, err := b.Try(rows.Offer(worker.Name, b.profile.IsOneJobDone))
		if err != nil {
			return err
		}
		round.Probed = worker.Name
		if !b.stage.Load().tookJob.isSet() {
			round.Idled = b.patience().Round(time.Second)
			round.Probe = append(history.Trace{offer}, next.Trace...)
			break
		}
	}
	return nil
}
