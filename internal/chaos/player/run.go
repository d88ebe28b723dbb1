package player

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/internal/chaos/clock"
	"github.com/fencepost-sim/fencepost/internal/chaos/provider"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim"
)

// Options configures a run.
type Options struct {
	// URI is the connection string of the replica set.
	URI string
	// Server, if set, starts a server for this run alone, in place of URI. It must follow the
	// clock, which then skips idle time.
	Server func(context.Context, *clock.Clock) (uri string, stop func() error, err error)
	// Database names the database, which must have no documents. Default: a new one,
	// dropped afterwards.
	Database string
	// StepDown lets the run make the primary step down although the server has other data.
	StepDown bool
	// Profile, if set, is shared with the other benches of the service.
	Profile *Profile
	// Self is the command that starts a reference worker: a program that calls Work.
	Self []string
	// Service, if set, runs instead of the reference worker.
	Service *Service
	// Say, if set, receives a line for each fault as it is injected.
	Say io.Writer
	// Primary, if set, lets random runs also kill and pause the primary.
	Primary Primary
	// Warn, if set, gets problems that leave the verdict valid: a kind of fault that the database
	// does not allow, or a failed cleanup. Without it, the latter is returned as an error.
	Warn func(warning string)
}

// publisher is the name of the publishing process.
const publisher = "publisher"

// run is the state of one chaos run.
type run struct {
	options      Options
	workload     scenarios.Workload
	context      context.Context // cancelled when the run ends
	clock        *clock.Clock
	stopServer   func() error // see Options.Server
	database     *database
	record       *record
	provider     *provider.Provider   // nil without a service
	baseline     map[string]documents // see takeBaseline; nil for a collection that is too large
	expiring     expiring
	stage        atomic.Pointer[stage] // of the current load; nil before the first
	faults       faultQueue
	drops        faultQueue            // of notifications, which have no injection point
	trial        atomic.Pointer[Trial] // the current one; nil unless the run is a Bench
	handlerCalls atomic.Int64
	processes    []*process
	reports      string // URL of the report server
	tasks        sync.WaitGroup
	activeFaults atomic.Int64 // faults still in effect
	failovers    atomic.Int64 // active faults that affect the primary
	starting     atomic.Bool  // the first workers are not ready yet
	skew         time.Duration
	maxStall     atomic.Int64 // the longest machine stall, in nanoseconds
	stalled      atomic.Int64 // the sum of all stalls

	busy   sync.RWMutex // read-held during recorded operations; write-held between rounds
	sayMu  sync.Mutex
	outage sync.Mutex // one member is down at a time

	errs chan error
}

// start connects to the database and opens the change stream.
func start(ctx context.Context, options Options, workload scenarios.Workload) (r *run, err error) {
	if runtime.GOOS == "windows" {
		return nil, errors.New("chaos: pausing processes needs Linux or macOS")
	}
	r = &run{options: options, workload: workload, context: ctx, clock: &clock.Clock{}, errs: make(chan error, 1)}
	stopServer := func() error { return nil }
	if options.Server != nil {
		if r.options.URI, stopServer, err = options.Server(ctx, r.clock); err != nil {
			return nil, err
		}
	}
	r.stopServer = stopServer
	defer func() {
		if err != nil {
			err = errors.Join(err, stopServer())
		}
	}()
	name := options.Database
	if name == "" {
		name = temporaryPrefix + bson.NewObjectID().Hex() // Atlas's smallest clusters allow 38 bytes
	}
	if r.database, err = connect(ctx, r.options.URI, name); err != nil {
		return nil, err
	}
	client := r.database.Client()
	defer func() {
		if err != nil {
			err = errors.Join(err, client.Disconnect(context.WithoutCancel(ctx)))
		}
	}()
	r.database.others.inPlace = options.Database != ""
	if err = r.database.refuseUsed(ctx); err != nil {
		return nil, err
	}
	if r.skew, err = r.database.clockSkew(ctx); err != nil {
		return nil, err
	}
	stream, err := r.database.Watch(ctx, engineChanges)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDatabase, err)
	}
	if r.reports, err = r.listen(); err != nil {
		return nil, err
	}
	if options.Service != nil {
		if r.provider, err = provider.New(&options.Service.Routes, r.clock); err != nil {
			return nil, err
		}
	}
	r.record = newRecord(r.clock)
	r.record.profile = cmp.Or(options.Profile, r.record.profile)
	r.record.database = name
	r.tasks.Go(func() { r.fail(r.follow(stream)) })
	r.tasks.Go(r.watchStalls)
	return r, nil
}

func (r *run) follow(stream *mongo.ChangeStream) error {
	defer func() { _ = stream.Close(context.WithoutCancel(r.context)) }()
	return r.record.follow(r.context, stream)
}

// fail aborts the run with an error that no injected fault explains.
func (r *run) fail(err error) {
	if err == nil || r.context.Err() != nil {
		return
	}
	select {
	case r.errs <- err:
	default: // the first is enough
	}
}

func (r *run) add(name string, launch func(l *incarnation) *exec.Cmd) *process {
	p := &process{run: r, index: len(r.processes) + 1, name: name, launch: launch}
	r.processes = append(r.processes, p)
	return p
}

func (r *run) begin(processes ...*process) {
	for _, p := range processes {
		r.tasks.Go(func() { r.fail(p.supervise(r.context)) })
	}
}

// referenceCommand builds the command of a reference worker.
func (r *run) referenceCommand(l *incarnation) *exec.Cmd {
	j := job{
		Reports: l.reportURL(r.reports), Publisher: l.name == publisher, Workload: r.workload,
		Told: r.record.published(r.workload.Topics),
	}
	if r.options.Service != nil {
		j.Events = r.options.Service.Events
		j.Times = r.eventsOfTrial()
		j.Prefix = r.record.onlyPrefix()
	}
	work, err := json.Marshal(j)
	if err != nil {
		panic(err) // it is plain data
	}
	command := exec.CommandContext(r.context, r.options.Self[0], r.options.Self[1:]...)
	command.Env = append(os.Environ(), URIVariable+"="+r.database.proxyURI(l.proxy.Addr().String()), jobVariable+"="+string(work))
	if _, err := command.StdinPipe(); err != nil { // see EndWithParent
		panic(err)
	}
	return command
}

// onlyPrefix returns the prefix of the workers' collections, or "" unless they have exactly one.
func (r *record) onlyPrefix() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.prefixes) != 1 {
		return ""
	}
	return r.prefixes[0]
}

// published counts the acknowledged publications of each topic.
func (r *record) published(topics []scenarios.TopicLoad) []int {
	r.mu.Lock()
	defer r.mu.Unlock()
	counts := make([]int, len(topics))
	for _, entry := range r.entries {
		publication, ok := entry.event.Data.(*journal.Publication)
		if !ok || publication.Error != "" {
			continue
		}
		if i := slices.IndexFunc(topics, func(t scenarios.TopicLoad) bool { return t.Name == publication.Topic }); i >= 0 {
			counts[i]++
		}
	}
	return counts
}

// settle waits until all published events have settled, all running workers are ready, and no fault
// is active. It reports whether that happened in time. A service may be slower than the publisher,
// so its timeout restarts whenever its backlog is smaller than ever before in this wait.
func (r *run) settle(timeout time.Duration, published func() bool) (settled bool, err error) {
	isSettled := func() bool {
		return published() && r.activeFaults.Load() == 0 && r.unreadyWorker(false) == nil && r.record.countUnsettled() == 0
	}
	backlog := r.record.countUnsettled()
	hasShrunk := func() bool { return r.options.Service != nil && r.record.countUnsettled() < backlog }
	for deadline := r.clock.Now().Add(timeout); ; {
		inTime, err := r.wait(-r.since(deadline), func() bool { return r.failovers.Load() > 0 || hasShrunk() || isSettled() })
		if err != nil {
			return false, err
		}
		if hasShrunk() {
			backlog = min(backlog-1, r.record.countUnsettled())
			deadline = r.clock.Now().Add(timeout)
			continue
		}
		if r.failovers.Load() > 0 {
			if err := r.awaitFailovers(); err != nil {
				return false, err
			}
			deadline = r.clock.Now().Add(timeout)
			continue
		}
		// The change stream lags: it may not have shown the last event, or the last completion.
		if err := r.catchUp(); err != nil {
			return false, err
		}
		if settled = isSettled(); settled || !inTime {
			return settled, nil
		}
	}
}

// catchUp waits until the record has every write that was acknowledged before the call.
func (r *run) catchUp() error {
	ctx, cancel := context.WithTimeoutCause(r.context, settleTime,
		inconclusive(fmt.Errorf("the change stream is more than %v behind", settleTime)))
	defer cancel()
	if _, err := r.database.Collection(markCollection).InsertOne(ctx, bson.D{}); err != nil {
		return cmp.Or(context.Cause(r.context), inconclusive(err))
	}
	select {
	case <-r.record.marks:
		return nil
	case err := <-r.errs:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// isPublished reports whether the whole workload is published.
func (r *run) isPublished() bool {
	for i, count := range r.record.published(r.workload.Topics) {
		if count < r.workload.Topics[i].Events {
			return false
		}
	}
	return true
}

// unreadyWorker returns a worker that has not opened its engine and subscribed to every topic (to
// any topic, if they are unknown), or nil. A worker that is down counts only if all is set.
func (r *run) unreadyWorker(all bool) *process {
	for _, p := range r.processes {
		l := p.alive(0)
		if p.name != publisher && (l == nil && all || l != nil && !r.record.isReady(l, max(1, len(r.workload.Topics)))) {
			return p
		}
	}
	return nil
}

// nextRound ends the round and starts another. The proxies block meanwhile.
func (r *run) nextRound(reason string) (*round, error) {
	r.busy.Lock()
	defer r.busy.Unlock()
	if err := r.catchUp(); err != nil {
		return nil, err
	}
	finished := r.record.nextRound(r.processes)
	finished.reason = reason
	return finished, nil
}

// journal converts a finished round for invariants and reports.
func (r *run) journal(finished *round) *journal.Journal {
	names := make([]string, len(r.processes))
	for i, p := range r.processes {
		names[i] = p.name
	}
	return finished.journal(names, journal.Start{Clock: r.record.began.Add(r.skew).UnixMilli(), Slack: r.lease() / 10})
}

// close shuts all processes down gracefully, and returns the run's end reason.
func (r *run) close() (reason string) {
	reason = sim.EndedClosed
	for _, p := range r.processes {
		p.terminate(true)
	}
	deadline := r.clock.Now().Add(closeLimit + time.Second)
	r.record.noteStep()
	for _, p := range r.processes {
		for p.alive(0) != nil && r.clock.Now().Before(deadline) {
			sleep(r.context, r.skipToward(deadline))
		}
		if l := p.alive(0); l != nil {
			reason = sim.EndedCloseLimit
			l.kill(0)
		}
	}
	return reason
}

// release stops the processes, and only then drops the database: they would create it again.
func (r *run) release(cancel context.CancelFunc) (err error) {
	cancel()
	for _, p := range r.processes {
		if l := p.alive(0); l != nil {
			l.kill(0)
		}
	}
	r.tasks.Wait()
	ctx, stop := context.WithTimeout(context.WithoutCancel(r.context), databaseTimeout)
	defer stop()
	if r.options.Database == "" && r.options.Server == nil {
		if err = r.database.drop(ctx); err != nil {
			err = fmt.Errorf("could not drop the database %s: %w", r.database.Name(), err)
		}
	}
	err = errors.Join(err, r.database.Client().Disconnect(ctx), r.stopServer())
	if r.provider != nil {
		err = errors.Join(err, r.provider.Close())
	}
	if err != nil && r.options.Warn != nil {
		r.options.Warn(err.Error())
		return nil
	}
	return err
}

// assumedLease stands in for a service's lease until it has taken one.
const assumedLease = 2 * time.Second

// lease returns the lease duration: the configured one, the longest that a service has taken, or
// that of a foreign queue.
func (r *run) lease() time.Duration {
	r.record.mu.Lock()
	defer r.record.mu.Unlock()
	if r.record.queue != nil {
		return r.record.queue.Lease()
	}
	return cmp.Or(r.workload.LockTimeout, r.record.lease, assumedLease)
}

// watchStalls records machine stalls long enough to cost a worker its lease without any fault.
func (r *run) watchStalls() {
	for r.context.Err() == nil {
		before := time.Now()
		sleep(r.context, pollInterval)
		if stall := time.Since(before) - pollInterval; stall > max(pollInterval, r.lease()/20) {
			r.recordStall(stall)
		}
	}
}

// noteStall keeps the length of the longest stall.
func (r *run) noteStall(span time.Duration) { r.maxStall.Store(max(r.maxStall.Load(), int64(span))) }

func (r *run) recordStall(span time.Duration) {
	r.noteStall(span)
	r.stalled.Add(int64(span))
	r.record.emit(journal.Advanced, 0, &journal.Advance{Span: span, Ready: 1})
}
