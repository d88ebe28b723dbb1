package chaos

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

	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Options says what a run is made of.
type Options struct {
	// URI is the replica set to work on.
	URI string
	// Database is the name of the database, which must not have events of an engine yet. Default: a
	// new one, which is dropped in the end.
	Database string
	// Self starts this program as a reference worker: one that calls Work.
	Self []string
	// Service is what runs in the place of the reference worker, or nil.
	Service *Service
	// Say gets what happens at once, a line each; nil means nobody.
	Say io.Writer
	// Primary, if set, lets random runs also kill and pause the primary.
	Primary Primary
	// Warn, if set, gets problems that leave the verdict valid: a kind of fault that the database
	// does not allow, or a failed cleanup. Without it, the latter is returned as an error.
	Warn func(warning string)
}

// publisher is the process that publishes.
const publisher = "publisher"

// run is real processes at work on a load.
type run struct {
	options   Options
	workload  scenarios.Workload
	context   context.Context // of everything that belongs to it
	database  *database
	record    *record
	faults    planned
	processes []*process
	reports   string // the address for them
	tasks     sync.WaitGroup
	underway  atomic.Int64 // faults whose end lies ahead
	failovers atomic.Int64 // those of them that hit the primary
	opening   atomic.Bool  // the first workers are not ready yet
	skew      time.Duration
	slow      atomic.Int64 // the longest that the machine stood still, in nanoseconds

	busy   sync.RWMutex // held by everybody who is at work on something that the record tells of
	saying sync.Mutex
	outage sync.Mutex // one member is down at a time

	problems chan error
}

// start connects to the database, and begins to follow it.
func start(ctx context.Context, options Options, workload scenarios.Workload) (r *run, err error) {
	if runtime.GOOS == "windows" {
		return nil, errors.New("chaos: pausing processes needs Linux or macOS")
	}
	r = &run{options: options, workload: workload, context: ctx, problems: make(chan error, 1)}
	name := options.Database
	if name == "" {
		name = "fencepost_chaos_" + bson.NewObjectID().Hex()
	}
	if r.database, err = connect(ctx, options.URI, name); err != nil {
		return nil, err
	}
	client := r.database.Client()
	defer func() {
		if err != nil {
			err = errors.Join(err, client.Disconnect(context.WithoutCancel(ctx)))
		}
	}()
	if err = r.database.refuseUsed(ctx); err != nil {
		return nil, err
	}
	if r.skew, err = r.database.ahead(ctx); err != nil {
		return nil, err
	}
	stream, err := r.database.Watch(ctx, ofEngines)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDatabase, err)
	}
	if r.reports, err = r.listen(); err != nil {
		return nil, err
	}
	r.record = newRecord()
	r.tasks.Go(func() { r.complain(r.follow(stream)) })
	r.tasks.Go(r.watchMachine)
	return r, nil
}

func (r *run) follow(stream *mongo.ChangeStream) error {
	defer func() { _ = stream.Close(context.WithoutCancel(r.context)) }()
	return r.record.follow(r.context, stream)
}

// complain ends the run with a problem that is not a fault.
func (r *run) complain(err error) {
	if err == nil || r.context.Err() != nil {
		return
	}
	select {
	case r.problems <- err:
	default: // the first is enough
	}
}

func (r *run) add(name string, launch func(l *life) *exec.Cmd) *process {
	p := &process{run: r, index: len(r.processes) + 1, name: name, launch: launch}
	r.processes = append(r.processes, p)
	return p
}

func (r *run) begin(processes ...*process) {
	for _, p := range processes {
		r.tasks.Go(func() { r.complain(p.live(r.context)) })
	}
}

// reference launches a reference worker.
func (r *run) reference(l *life) *exec.Cmd {
	j := job{Reports: l.here(r.reports), Publisher: l.name == publisher, Workload: r.workload, Told: r.record.published(r.workload.Topics)}
	if r.options.Service != nil {
		j.Events = r.options.Service.Events
	}
	work, err := json.Marshal(j)
	if err != nil {
		panic(err) // it is plain data
	}
	command := exec.CommandContext(r.context, r.options.Self[0], r.options.Self[1:]...)
	command.Env = append(os.Environ(), URIVariable+"="+r.database.through(l.gate.Addr().String()), jobVariable+"="+string(work))
	if _, err := command.StdinPipe(); err != nil { // open as long as this process lives
		panic(err)
	}
	return command
}

// published counts what publishers were told of each topic.
func (r *record) published(topics []scenarios.TopicLoad) []int {
	r.mu.Lock()
	defer r.mu.Unlock()
	counts := make([]int, len(topics))
	for _, entry := range r.entries {
		told, is := entry.event.Data.(*journal.Publication)
		if !is || told.Error != "" {
			continue
		}
		if i := slices.IndexFunc(topics, func(t scenarios.TopicLoad) bool { return t.Name == told.Topic }); i >= 0 {
			counts[i]++
		}
	}
	return counts
}

// settle waits until everything that was published has ended, every process is there, and no fault
// is under way. It reports whether that came to be in time.
func (r *run) settle(patience time.Duration, published func() bool) (settled bool, err error) {
	quiet := func() bool {
		return published() && r.underway.Load() == 0 && r.idle(false) == nil && r.record.open() == 0
	}
	for deadline := time.Now().Add(patience); ; {
		inTime, err := r.wait(time.Until(deadline), quiet)
		if err != nil {
			return false, err
		}
		// The change stream lags: it may not have shown the last event, or the last completion.
		if err := r.catchUp(); err != nil {
			return false, err
		}
		if settled = quiet(); settled || !inTime {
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
	case err := <-r.problems:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// wait waits until something has come to be, and reports whether it did in time.
func (r *run) wait(patience time.Duration, isSo func() bool) (inTime bool, err error) {
	timer := time.NewTimer(patience)
	defer timer.Stop()
	again := time.NewTicker(look) // faults end without news
	defer again.Stop()
	for {
		if isSo() {
			return true, nil
		}
		select {
		case <-r.record.news:
		case <-again.C:
		case <-timer.C:
			return false, nil
		case err := <-r.problems:
			return false, err
		case <-r.context.Done():
			return false, context.Cause(r.context)
		}
	}
}

// isPublished tells whether the whole load is published.
func (r *run) isPublished() bool {
	for i, count := range r.record.published(r.workload.Topics) {
		if count < r.workload.Topics[i].Events {
			return false
		}
	}
	return true
}

// idle is a worker that has not opened its engine, or not subscribed to everything; to something,
// if nobody knows what there is. One that does not run now counts only if all have to.
func (r *run) idle(all bool) *process {
	for _, p := range r.processes {
		l := p.present(0)
		if p.name != publisher && (l == nil && all || l != nil && r.record.standing(l) <= max(1, len(r.workload.Topics))) {
			return p
		}
	}
	return nil
}

// standing counts what lasts of a life: its engine and its subscriptions.
func (r *record) standing(l *life) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(l.lasting)
}

// turn ends a round and begins another one. While it does, nobody gets through the gates.
func (r *run) turn(reason string) (*round, error) {
	r.busy.Lock()
	defer r.busy.Unlock()
	if err := r.catchUp(); err != nil {
		return nil, err
	}
	over := r.record.turn(r.processes)
	over.reason = reason
	return over, nil
}

// journal is the record of a round as properties and reports read it.
func (r *run) journal(over *round) *journal.Journal {
	names := make([]string, len(r.processes))
	for i, p := range r.processes {
		names[i] = p.name
	}
	return over.journal(names, journal.Start{Clock: r.record.began.Add(r.skew).UnixMilli(), Slack: r.lease() / 10})
}

// close asks all processes for an orderly end, and says how they ended.
func (r *run) close() (reason string) {
	reason = sim.EndedClosed
	for _, p := range r.processes {
		p.leave(true)
	}
	late := time.Now().Add(closeLimit + time.Second)
	for _, p := range r.processes {
		for p.present(0) != nil && time.Now().Before(late) {
			sleep(r.context, look)
		}
		if l := p.present(0); l != nil {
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
		if l := p.present(0); l != nil {
			l.kill(0)
		}
	}
	r.tasks.Wait()
	ctx, stop := context.WithTimeout(context.WithoutCancel(r.context), patience)
	defer stop()
	if r.options.Database == "" {
		if err = r.database.drop(ctx); err != nil {
			err = fmt.Errorf("could not drop the database %s: %w", r.database.Name(), err)
		}
	}
	err = errors.Join(err, r.database.Client().Disconnect(ctx))
	if err != nil && r.options.Warn != nil {
		r.options.Warn(err.Error())
		return nil
	}
	return err
}

// lease is how long one lasts: as the load says, or as one has seen.
func (r *run) lease() time.Duration {
	r.record.mu.Lock()
	defer r.record.mu.Unlock()
	return max(r.workload.LockTimeout, r.record.lease)
}

// watchMachine notes when the machine stands still for so long that a worker can lose its lease
// without a fault.
func (r *run) watchMachine() {
	for r.context.Err() == nil {
		before := time.Now()
		sleep(r.context, look)
		if still := time.Since(before) - look; still > max(look, r.lease()/20) {
			r.stoodStill(still)
		}
	}
}

func (r *run) stoodStill(span time.Duration) {
	r.slow.Store(max(r.slow.Load(), int64(span)))
	r.record.tell(journal.Advanced, 0, &journal.Advance{Span: span, Ready: 1})
}
