// Package process holds what all parts of one engine share: its configuration, its tasks and their
// shutdown, database access, and error reporting.
//
// The engine's tasks are scheduled cooperatively: only the one that holds the turn runs (see
// package host). A task yields the turn only when it calls the store, Sleep or Wait, so nothing
// needs a lock.
package process

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/telemetry"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/observe"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// Package engine exports and documents these errors.
var (
	ErrLeaseLost      = errors.New("fencepost: lease lost")
	ErrClosed         = errors.New("fencepost: engine closed")
	ErrHandlerTimeout = fmt.Errorf("fencepost: handler timeout: %w", context.DeadlineExceeded)
)

// Config holds the validated engine.Options.
type Config struct {
	Store                   store.Store
	Host                    host.Host
	Group, CollectionPrefix string

	EventRetention, HistoryRetention        time.Duration // negative to keep for ever
	ExpireUnfinished                        bool
	PollInterval, LockTimeout, LegacyWindow time.Duration
	Workers, DiscoveryBatch, ReconcileBatch int

	Logger    *slog.Logger
	OnError   func(error)
	Telemetry *telemetry.Telemetry
	Lifetime  observe.Lifetime // nil outside simulations
	// Invalid returns an *engine.ConfigurationError.
	Invalid func(field string, value any, allowed string) error
}

// Process is one open engine.
type Process struct {
	Config
	Commands *lifecycle.Commands
	Sizes    *sizes.Table // nil in production

	// Context is for database calls. It is cancelled when Close stops waiting.
	Context context.Context
	// UntilClosing is for the change stream and for backoff. It is cancelled when Close is called.
	UntilClosing context.Context
	Closing      bool
	// Standalone says that the server has neither change streams nor a cluster time.
	Standalone bool
	// ClusterTime is that of the last reply that had one.
	ClusterTime bson.Timestamp
	// Indexes does nothing until the database is prepared.
	Indexes IndexKeeper
	// RenamedIndexes says, by our name of an index, whether it exists under another.
	RenamedIndexes map[string]bool

	handlers                             context.Context
	cancel, beginClosing, cancelHandlers context.CancelCauseFunc
	tasks                                int
	taskEnded                            host.Signal

	lastError      error
	lastErrorAt    time.Duration
	clock          serverClock
	missingIndexes map[string]time.Duration // by name: until when the index is not hinted
	doublings      map[store.Point]int      // see adaptTimeout
	spare          []*call
}

// New returns a process without tasks. The caller holds the turn.
func New(config Config) *Process {
	p := &Process{
		Config:         config,
		Commands:       lifecycle.NewCommands(config.CollectionPrefix, config.Group, config.LockTimeout),
		Sizes:          sizes.OfHost(config.Host),
		taskEnded:      config.Host.NewSignal(),
		Indexes:        noKeeper{},
		RenamedIndexes: map[string]bool{},
		doublings:      map[store.Point]int{},
		missingIndexes: map[string]time.Duration{},
	}
	p.Context, p.cancel = context.WithCancelCause(context.Background())
	p.UntilClosing, p.beginClosing = context.WithCancelCause(p.Context)
	p.handlers, p.cancelHandlers = context.WithCancelCause(context.WithValue(p.Context, handlerKey{}, p))
	return p
}

// Now is the host's monotonic clock.
func (p *Process) Now() time.Duration { return p.Host.Monotonic() }

// Go starts a task that Drain waits for. Saved runs record the name, so it must not change.
func (p *Process) Go(name string, run func()) {
	p.BeginTask()
	task := func() {
		defer p.EndTask()
		run()
	}
	if p.Lifetime != nil {
		p.Lifetime.Go(name, task)
		return
	}
	p.Host.Go(name, task)
}

// BeginTask makes Drain wait for the caller, until it calls EndTask.
func (p *Process) BeginTask() { p.tasks++ }

// EndTask ends what BeginTask began.
func (p *Process) EndTask() {
	p.tasks--
	p.taskEnded.Broadcast()
}

// BeginClosing asks all tasks to end.
func (p *Process) BeginClosing() {
	p.Closing = true
	p.beginClosing(ErrClosed)
}

// Drain waits until all tasks have ended. If ctx is done first, it cancels the handlers, and waits
// a little longer so that their workers can release the attempts. Then it cancels Context.
func (p *Process) Drain(ctx context.Context) error {
	for p.tasks > 0 {
		if !p.taskEnded.Wait(ctx, -1) && ctx.Err() != nil {
			p.interrupt()
			return context.Cause(ctx)
		}
	}
	if p.Context.Err() == nil { // the first call
		p.Log(slog.LevelInfo, "fencepost: stopped")
	}
	p.cancel(ErrClosed)
	return nil
}

func (p *Process) interrupt() {
	p.cancelHandlers(ErrClosed)
	for until := p.Now() + protocol.CloseGrace; p.tasks != 0 && p.Context.Err() == nil; {
		left := until - p.Now()
		if left <= 0 {
			p.Log(slog.LevelWarn, "fencepost: closed with work in progress; its attempts wait for their leases to expire")
			break
		}
		p.taskEnded.Wait(p.Context, left)
	}
	p.cancel(ErrClosed)
}

type handlerKey struct{}

// HandlerContext is cancelled when the context of Close is done. InHandler recognizes it.
func (p *Process) HandlerContext() context.Context { return p.handlers }

// InHandler reports whether ctx belongs to a handler of this process.
func (p *Process) InHandler(ctx context.Context) bool { return ctx.Value(handlerKey{}) == p }
