// Package rig runs real processes, and owns what surrounds them: their MongoDB, which each reaches
// through a proxy of its own, their outside calls, and their time. It knows no queue and plans no
// fault. An [Observer] sees what each process does, and decides what becomes of it.
package rig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/chaos/clock"
	"github.com/fencepost-sim/fencepost/internal/chaos/netguard"
	"github.com/fencepost-sim/fencepost/internal/chaos/provider"
	"github.com/fencepost-sim/fencepost/internal/chaos/stores"
)

// Options configures a rig.
type Options struct {
	// URI is the connection string of the replica set.
	URI string
	// Server, if set, starts a server for this rig alone, in place of URI. It must follow the
	// clock, which may then skip idle time.
	Server func(context.Context, *clock.Clock) (uri string, stop func() error, err error)
	// Stores has the further servers, of which the rig starts its own.
	Stores []Store
	// Database names the database, which must have no documents. Default: a new one, dropped
	// afterwards.
	Database string
	// StepDown lets the rig make the primary step down although the server has other data.
	StepDown bool
	// Primary, if set, can kill and pause the primary.
	Primary Primary
	// Network is needed for programs that are guarded.
	Network *Network
	// Warn, if set, gets problems that leave the verdict valid: a kind of fault that the database
	// does not allow, or a failed cleanup. Without it, the latter is returned as an error.
	Warn func(warning string)
}

// Driver is the user of a rig.
type Driver interface {
	// Observe returns the observer of a process that is about to start.
	Observe(*Process) Observer
	// Lease says which stalls of the machine matter: those that endanger a lease of this length.
	Lease() time.Duration
	// Stalled gets each such stall.
	Stalled(span time.Duration)
}

// Observer sees one process. Its methods are called concurrently.
type Observer interface {
	// Command gets each command but hello. The process gets the exchange's reply, unless that is
	// lost. If there is none, its connection is closed.
	Command(*Exchange) (isLost bool)
	// Request gets each request to one of Options.Stores, as a stores.Handler does.
	Request(store string, request *stores.Request) (isAnswered bool)
	// Call gets each outside call, as provider.Caller.Serve does.
	Call(context.Context, *provider.Call) (answers bool)
	// ServeHTTP gets the requests to Process.ReportURL, and to the paths below it.
	http.Handler
	// Output gets each line that a guarded process prints, without the connection string's secrets.
	Output(line string)
	// Closing comes before SIGTERM. It must not call the process's methods.
	Closing()
	// Exited gets the reason for an exit, unless the process has ended as it was asked to.
	Exited(reason string)
	// IsReady reports whether the process takes work.
	IsReady() bool
}

// Rig is a database with the programs that work on it.
type Rig struct {
	// Context ends with Close.
	Context  context.Context
	Clock    *clock.Clock
	Database *Database
	// Servers has one for each of Options.Stores.
	Servers []stores.Server
	// Provider answers outside calls. It is nil without Options.Network.
	Provider *provider.Provider
	Programs []*Program
	// Began is the start of the rig, in milliseconds, which is the precision of BSON dates.
	Began time.Time
	// Skew is how far the database's clock is ahead of the rig's.
	Skew time.Duration
	// Pace, if set, is called in each turn of a wait. It returns how far the clock may skip.
	Pace func() time.Duration

	options    Options
	driver     Driver
	cancel     context.CancelFunc
	stopServer func() error
	skippedAt  time.Time // in real time; only Wait uses it
	reports    string    // the URL of the server for reports
	tasks      sync.WaitGroup
	errs       chan error
	wake       chan struct{}
	sockets    netguard.Sockets // of the guarded programs
	fixedPorts sync.Map         // that those have ever asked to listen on

	isUp         atomic.Bool  // see MarkUp
	disturbances atomic.Int64 // see Disturb
	failovers    atomic.Int64 // the disturbances that affect the primary
	outage       sync.Mutex   // one member is down at a time
	longestStall atomic.Int64
	allStalls    atomic.Int64
}

// Open connects to the database. The rig must be closed, and needs Attach before a program starts.
func Open(ctx context.Context, options Options) (*Rig, error) {
	if runtime.GOOS == "windows" {
		return nil, errors.New("chaos: pausing processes needs Linux or macOS")
	}
	r := &Rig{
		Clock: &clock.Clock{}, options: options, stopServer: func() error { return nil },
		errs: make(chan error, 1), wake: make(chan struct{}, 1),
	}
	r.Context, r.cancel = context.WithCancel(ctx)
	if err := r.open(); err != nil {
		return nil, errors.Join(err, r.release())
	}
	now := r.Clock.Now()
	r.Began = now.Add(-time.Duration(now.Nanosecond() % int(time.Millisecond)))
	return r, nil
}

func (r *Rig) open() (err error) {
	if r.options.Server != nil {
		uri, stop, err := r.options.Server(r.Context, r.Clock)
		if err != nil {
			return err
		}
		r.options.URI = uri
		r.stopServer = stop
	}
	// Atlas's smallest clusters allow 38 bytes in a name.
	name := cmp.Or(r.options.Database, temporaryPrefix+bson.NewObjectID().Hex())
	if r.Database, err = connect(r.Context, r.options.URI, name); err != nil {
		return err
	}
	r.Database.others.inPlace = r.options.Database != ""
	if err = r.Database.refuseUsed(r.Context); err != nil {
		return err
	}
	if r.Skew, err = r.Database.clockSkew(r.Context); err != nil {
		return err
	}
	if err = r.startServers(); err != nil {
		return err
	}
	if r.reports, err = r.listen(); err != nil {
		return err
	}
	if r.options.Network != nil {
		r.Provider, err = provider.New(r.options.Network.Routes, r.Clock)
	}
	return err
}

// Attach sets the driver, and begins to watch for stalls.
func (r *Rig) Attach(driver Driver) {
	r.driver = driver
	r.Go(r.watchStalls)
}

// MarkUp says that some programs have started successfully. From then on, a process of theirs that
// has sent a command may exit any number of times.
func (r *Rig) MarkUp(programs ...*Program) {
	for _, g := range programs {
		g.isUp.Store(true)
	}
	if r.Provider != nil && !r.isUp.Swap(true) { // the built-in worker is never busy for long
		r.Go(r.watchStarvation)
	}
}

// listen serves the reports of the processes until the rig is closed.
func (r *Rig) listen() (address string, err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	server := &http.Server{Handler: http.HandlerFunc(r.serveReport)}
	r.Go(func() { _ = server.Serve(r.Clock.Watch(listener)) }) // it ends with Close
	r.Go(func() {
		<-r.Context.Done()
		_ = server.Close()
	})
	return "http://" + listener.Addr().String(), nil
}

func (r *Rig) serveReport(w http.ResponseWriter, request *http.Request) {
	var index, number int
	_, err := fmt.Sscanf(request.URL.Path, "/%d/%d", &index, &number)
	if err != nil || index < 1 || index > len(r.Programs) {
		http.Error(w, "this is not the address of a process", http.StatusBadRequest)
		return
	}
	p := r.Programs[index-1].Running()
	if p == nil || p.Number != number {
		panic(http.ErrAbortHandler) // hangs up
	}
	p.Observer.ServeHTTP(w, request)
}

// Go runs a task that must end with the rig's context. Close waits for it.
func (r *Rig) Go(task func()) { r.tasks.Go(task) }

// Fail ends the current or the next wait with an error that no injected fault explains. It ignores
// nil.
func (r *Rig) Fail(err error) {
	if err == nil || r.Context.Err() != nil {
		return
	}
	select {
	case r.errs <- err:
	default: // the first is enough
	}
}

// HasFailed reports whether the rig has ended, or has an error that no wait has returned yet.
func (r *Rig) HasFailed() bool { return r.Context.Err() != nil || len(r.errs) > 0 }

// TakeError returns such an error, or nil.
func (r *Rig) TakeError() error {
	select {
	case err := <-r.errs:
		return err
	default:
		return nil
	}
}

// Close kills the processes, and only then drops the database: they would create it again.
func (r *Rig) Close() error {
	r.cancel()
	for _, program := range r.Programs {
		if p := program.Running(); p != nil {
			p.Kill(0)
		}
	}
	r.tasks.Wait()
	err := errors.Join(r.dropTemporary(), r.release())
	if err != nil && r.options.Warn != nil {
		r.options.Warn(err.Error())
		return nil
	}
	return err
}

func (r *Rig) dropTemporary() error {
	if r.options.Database != "" || r.options.Server != nil {
		return nil
	}
	ctx, stop := context.WithTimeout(context.WithoutCancel(r.Context), databaseTimeout)
	defer stop()
	if err := r.Database.drop(ctx); err != nil {
		return fmt.Errorf("could not drop the database %s: %w", r.Database.Name(), err)
	}
	return nil
}

// release undoes as much of open as has happened.
func (r *Rig) release() (err error) {
	r.cancel()
	r.tasks.Wait()
	if r.Database != nil {
		ctx, stop := context.WithTimeout(context.WithoutCancel(r.Context), databaseTimeout)
		defer stop()
		err = r.Database.Client().Disconnect(ctx)
	}
	if r.Provider != nil {
		err = errors.Join(err, r.Provider.Close())
	}
	return errors.Join(err, r.closeServers(), r.stopServer())
}
