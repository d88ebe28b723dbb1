package idempotency

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
)

// StalePolicy says what becomes of a claim whose owner died.
type StalePolicy uint8

const (
	// Reexecute lets the next request take the claim over. The default.
	Reexecute StalePolicy = iota
	// Pin answers ErrOutcomeUnknown until the record's TTL is over: rather nothing than a second
	// time.
	Pin
)

// Config configures a Guard. Store is required; the zero value of every other field is the default
// that its comment names.
type Config struct {
	Store claims.Store
	// TTL is how long a key is remembered: from its claim, and anew from its completion. Default 24
	// h.
	TTL time.Duration
	// Lease is how long a claim holds without a heartbeat; it is renewed every third of it. Default
	// 30 s.
	Lease time.Duration
	// MaxHold is how long a claim is renewed at the most, so that a handler that never returns does
	// not block its key for ever. An outcome that the store does not take is tried for as long
	// again. Default 15 minutes.
	MaxHold time.Duration
	// Classifier judges the errors of guarded functions. Default: by their gRPC codes, as
	// once.NewClassifier does.
	Classifier Classifier
	// Stale says what becomes of the claims of the dead. Default Reexecute.
	Stale StalePolicy
	// FailOpen runs functions without a claim while the store is unavailable: availability before
	// safety. Actions of sagas do not run: their compensations would not know of them.
	FailOpen bool
	// Sweeper tunes the sweeper; DisableSweeper does without.
	Sweeper        SweeperConfig
	DisableSweeper bool
	// Logger gets every error that no caller gets, if OnError is nil. Default slog.Default().
	Logger *slog.Logger
	// OnError gets every error that no caller gets, in the place of Logger. It must not block.
	OnError func(error)
	// Host is the machine. Default host.New.
	Host host.Host
}

// Guard makes side effects happen once. Make one with New, or with the Init of a store. It is safe
// for concurrent use.
type Guard struct {
	config Config
	host   host.Host

	// a renewal or an execution ended, a call while the guard closes, or the guard closes
	changed  host.Signal
	held     []*Execution
	calls    int // of the store that belong to no execution yet, or any more
	late     int // outcomes that are being stored, and claims that are being given back
	doubts   []doubt
	doubted  host.Signal // there is one more, or the guard closes
	doubting bool
	watching bool
	trusted  bool  // the store has been asked, if it can tell
	distrust error // what it has said last
	// monotonic times from which on it is asked again, and that is reported again
	nextCheck, nextReport time.Duration
	started               bool
	closing               bool
	sweeping              bool
	stop                  context.CancelCauseFunc // of the sweeper
	secret                string                  // of this guard, for its tokens
	tokens                uint64                  // drawn so far
	stats                 Stats
}

// Stats counts since New.
type Stats struct {
	Claimed, TakenOver, Replayed, InFlight, Mismatched int64
	Completed, Released, Lost                          int64
	// results that could not be stored while their caller waited
	Unstored int64
	// those among them, and among the lost ones, that were stored afterwards
	StoredLate  int64
	Unavailable int64 // claims that the store did not answer
	Unguarded   int64 // executions under FailOpen
	Sweep       SweepStats
}

// Bounds of the options.
const (
	shortestLease = 10 * time.Millisecond
	longest       = 366 * 24 * time.Hour
)

// New checks the configuration and starts nothing: Start does. Nothing is claimed in a store that
// says it cannot be trusted: callers get ErrUnavailable.
func New(config Config) (*Guard, error) {
	if config.Store == nil {
		return nil, &ConfigurationError{"Config.Store", nil, "a store, for example from package redisstore"}
	}
	if config.Stale > Pin {
		return nil, &ConfigurationError{"Config.Stale", config.Stale, "Reexecute or Pin"}
	}
	for _, err := range []error{
		between("Config.TTL", &config.TTL, 24*time.Hour, time.Millisecond, longest),
		between("Config.Lease", &config.Lease, 30*time.Second, shortestLease, 24*time.Hour),
		between("Config.MaxHold", &config.MaxHold, 15*time.Minute, shortestLease, longest),
		config.Sweeper.complete(),
	} {
		if err != nil {
			return nil, err
		}
	}
	if config.Logger == nil {
		config.Logger = slog.Default()
	}
	if config.OnError == nil {
		logger := config.Logger
		config.OnError = func(err error) { logger.Error("fencepost: idempotency guard", slog.Any("error", err)) }
	}
	if config.Host == nil {
		config.Host = newRealHost()
	}
	_, tells := config.Store.(claims.Checker)
	return &Guard{
		config: config, host: config.Host, changed: config.Host.NewSignal(), doubted: config.Host.NewSignal(), trusted: !tells,
	}, nil
}

func between(field string, value *time.Duration, byDefault, least, most time.Duration) error {
	if *value == 0 {
		*value = byDefault
	}
	if *value < least || *value > most {
		return &ConfigurationError{field, *value, fmt.Sprintf("%v to %v", least, most)}
	}
	*value = value.Truncate(time.Millisecond)
	return nil
}

// Init is the whole bootstrap: New, then Start.
func Init(ctx context.Context, config Config) (*Guard, error) {
	g, err := New(config)
	if err != nil {
		return nil, err
	}
	return g, g.Start(ctx)
}

// Start asks the store whether it can be trusted, if it can tell, and arms the sweeper. ctx bounds
// the start only; Shutdown ends the guard. Starting again does nothing; starting after Shutdown
// returns ErrClosed.
func (g *Guard) Start(ctx context.Context) (err error) {
	if checker, ok := g.config.Store.(claims.Checker); ok {
		if err := checker.Check(ctx); err != nil {
			return fmt.Errorf("idempotency: the store cannot be used: %w", err)
		}
	}
	g.host.Enter(func() {
		g.trusted = true
		switch {
		case g.closing:
			err = ErrClosed
			return
		case g.started:
			return
		}
		g.started = true
		if !g.config.DisableSweeper {
			g.armSweeper()
		}
	})
	return err
}

// admit tells why nothing may be claimed, if so. Under FailOpen a store that may forget is used all
// the same: most of what it has claimed is there. What must be remembered is for no such store.
func (g *Guard) admit(ctx context.Context, mayForget bool) error {
	if !g.trusted && !g.closing {
		if problem := g.check(ctx); problem != nil && !mayForget {
			return fmt.Errorf("%w: the store cannot be used: %w", ErrUnavailable, problem)
		}
	}
	if g.closing {
		return ErrClosed
	}
	return nil
}

const (
	checkEvery  = time.Second // for all callers together
	reportEvery = time.Minute
)

// check asks the store whether it can be trusted, where Start has not found out.
func (g *Guard) check(ctx context.Context) (problem error) {
	now := g.host.Monotonic()
	if g.distrust != nil && now < g.nextCheck {
		return g.distrust
	}
	g.nextCheck = now + checkEvery
	checker := g.config.Store.(claims.Checker)
	g.call(func() { problem = checker.Check(ctx) })
	if ctx.Err() != nil { // the caller has gone, which says nothing of the store
		return problem
	}
	g.distrust, g.trusted = problem, problem == nil
	if problem != nil && now >= g.nextReport {
		g.nextReport = now + reportEvery
		g.report(fmt.Errorf("idempotency: the store cannot be used: %w", problem))
	}
	return problem
}

// Shutdown stops the sweeper, gives its turn back, refuses new executions and waits for those that
// run or are being claimed, which go on undisturbed. For outcomes that the store does not take it
// waits for a lease at the most. When ctx is done first it returns its cause; calling it again goes
// on waiting.
func (g *Guard) Shutdown(ctx context.Context) (err error) {
	g.host.Enter(func() {
		g.closing = true
		if g.stop != nil {
			g.stop(ErrClosed)
		}
		g.changed.Broadcast()
		g.doubted.Broadcast()
		// as long as something is held, somebody watches
		for g.sweeping || g.watching || g.calls > 0 || g.late > 0 {
			if ctx.Err() != nil {
				err = fmt.Errorf("idempotency: shutdown: %d executions still run, %d are being claimed, stored or released: %w", len(g.held), g.calls+g.late, context.Cause(ctx))
				return
			}
			g.changed.Wait(ctx, -1)
		}
	})
	return err
}

// Stats returns what was counted so far.
func (g *Guard) Stats() (stats Stats) {
	g.host.Enter(func() { stats = g.stats })
	return stats
}

// Config returns the configuration with all defaults filled in.
func (g *Guard) Config() Config { return g.config }

// Report is for adapters: it passes an error that no caller gets to OnError.
func (g *Guard) Report(err error) { g.host.Enter(func() { g.report(err) }) }

// report passes an error that no caller gets to OnError, which may do what it likes.
func (g *Guard) report(err error) {
	g.tell(func() { g.config.OnError(err) })
}

// tell calls a function of the user's that belongs to no caller, so that its panic would be
// nobody's.
func (g *Guard) tell(call func()) {
	g.host.GiveWay(func() {
		defer func() { host.Rethrow(recover()) }()
		call()
	})
}

// ask runs one call of the store outside the turn.
func (g *Guard) ask(call func() error) (err error) {
	g.host.GiveWay(func() { err = call() })
	return err
}

// call makes a call of the store that Shutdown waits for, outside of the turn.
func (g *Guard) call(call func()) {
	g.calls++
	defer func() { // also if the store panics
		g.calls--
		if g.closing {
			g.changed.Broadcast()
		}
	}()
	g.host.GiveWay(call)
}

// newToken draws a token from ids of the host: three for each, two of which are the guard's own and
// are drawn once. If they are random UUIDv7, that is 222 random bits, 74 of them new.
func (g *Guard) newToken() (token claims.Token) {
	if g.secret == "" {
		g.secret = g.host.NewID() + g.host.NewID()
	}
	g.tokens++
	var space [128]byte
	seed := append(append(space[:0], g.secret...), g.host.NewID()...)
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(seed, g.tokens))
	copy(token[:], sum[:])
	return token
}

// unavailable wraps what a store said when it did not answer.
func unavailable(err error) error {
	if errors.Is(err, ErrUnavailable) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, err)
}
