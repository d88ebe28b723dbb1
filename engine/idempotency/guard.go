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

// StalePolicy determines what happens to a claim whose lease has expired.
type StalePolicy uint8

const (
	// Reexecute lets the next request take the claim over and run again. It is the default.
	Reexecute StalePolicy = iota
	// Pin fails requests with ErrOutcomeUnknown until the record's TTL expires. Use it where a
	// repeated effect is worse than a missing one.
	Pin
)

// Config configures a Guard. Store is required. Every other field has a default.
type Config struct {
	// Store holds the claims. The Init functions of redisstore and mongoclaims set it.
	Store claims.Store
	// TTL is how long the record of a request or of a call of Do is kept, counted from its claim
	// and again from its completion. Default 24 h.
	TTL time.Duration
	// Retention replaces TTL for events, webhooks and saga steps, which can come again after days.
	// Default 30 days, or TTL if that is longer.
	Retention time.Duration
	// Lease is how long a claim lasts without a heartbeat. It is renewed every Lease/3. Default 30
	// s.
	Lease time.Duration
	// MaxHold, if set, limits how long a claim is renewed, so that a stuck function does not block
	// its key. The function is then cancelled, and a retry repeats it. By default a claim lasts as
	// long as its function and its process, and OnError is told of a function that runs for
	// 15 minutes: after its caller has given up, if that is an attempt of the engine, has a
	// deadline, or serves a client that can hang up.
	//
	// It also limits the background retries of storing an outcome. Default 15 minutes, for those.
	MaxHold time.Duration
	// Classifier classifies the errors of guarded functions. Default: once.NewClassifier with no
	// options.
	Classifier Classifier
	// Stale is the policy for claims whose lease has expired. Default Reexecute.
	Stale StalePolicy
	// FailOpen runs functions without a claim while the store is unavailable, trading safety for
	// availability. Saga actions still fail, because their compensations need the record.
	FailOpen bool
	// Sweeper configures the background sweeper. DisableSweeper turns it off.
	Sweeper        SweeperConfig
	DisableSweeper bool
	// Logger logs background errors if OnError is nil. Default slog.Default().
	Logger *slog.Logger
	// OnError receives background errors instead of Logger. It must not block.
	OnError func(error)
	// Host provides time, IDs and tasks; simulations replace it. Default host.New.
	Host host.Host
}

// Guard claims keys and stores outcomes, so that side effects are not repeated. Create one with
// [Init], [New], or the Init function of a store package. It is safe for concurrent use.
type Guard struct {
	config Config
	host   host.Host
	// capsHold says that the user has set MaxHold, which then ends the renewals of a claim.
	capsHold bool

	// changed is broadcast when a renewal ends, and for every event that Shutdown waits for.
	changed         host.Signal
	held            []*Execution
	calls           int // store calls in progress outside any execution
	background      int // completions and releases in progress or queued
	pendingReleases []pendingRelease
	releaseQueued   host.Signal // also broadcast by Shutdown
	releasing       bool
	renewerRunning  bool
	storeChecked    bool  // the store passed Check, or is not a claims.Checker
	checkErr        error // from the latest Check
	// Monotonic times that rate-limit Check and the reports of its failure.
	nextCheck, nextReport time.Duration
	started               bool
	closing               bool
	reportedClosed        bool // see ReportClosed
	sweeping              bool
	stopSweeper           context.CancelCauseFunc
	secret                string // random prefix of this guard's token seeds
	tokens                uint64 // generated so far
	stats                 Stats
}

// Stats holds a guard's counters, cumulative since New.
type Stats struct {
	Claimed, TakenOver, Replayed, InFlight, Mismatched int64
	Completed, Released, Lost                          int64
	// Unstored counts outcomes that could not be stored before Complete returned.
	Unstored int64
	// StoredLate counts unstored or lost outcomes that a background retry stored.
	StoredLate  int64
	Unavailable int64 // claims that failed because the store was unavailable
	Unguarded   int64 // executions under FailOpen
	Sweep       SweepStats
}

// Limits of the duration options.
const (
	minLease    = 10 * time.Millisecond
	maxDuration = 366 * 24 * time.Hour
)

// defaultRetention equals that of the transactional guards.
const defaultRetention = 30 * 24 * time.Hour

// New validates config and returns a guard, without contacting the store. Call [Guard.Start] next.
// While the store fails its check (see [claims.Checker]), calls fail with [ErrUnavailable].
func New(config Config) (*Guard, error) {
	if config.Store == nil {
		return nil, &ConfigurationError{"Config.Store", nil, "a store, for example from package redisstore"}
	}
	if config.Stale > Pin {
		return nil, &ConfigurationError{"Config.Stale", config.Stale, "Reexecute or Pin"}
	}
	capsHold := config.MaxHold != 0
	for _, err := range []error{
		normalizeDuration("Config.TTL", &config.TTL, 24*time.Hour, time.Millisecond, maxDuration),
		normalizeDuration("Config.Retention", &config.Retention, max(defaultRetention, config.TTL), time.Millisecond, maxDuration),
		normalizeDuration("Config.Lease", &config.Lease, 30*time.Second, minLease, 24*time.Hour),
		normalizeDuration("Config.MaxHold", &config.MaxHold, 15*time.Minute, minLease, maxDuration),
		config.Sweeper.applyDefaults(),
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
		config.Host = host.New(host.Options{})
	}
	_, hasCheck := config.Store.(claims.Checker)
	return &Guard{
		config: config, host: config.Host, changed: config.Host.NewSignal(), releaseQueued: config.Host.NewSignal(),
		storeChecked: !hasCheck, capsHold: capsHold,
	}, nil
}

// normalizeDuration applies the default, checks the range and truncates to milliseconds.
func normalizeDuration(field string, value *time.Duration, fallback, minValue, maxValue time.Duration) error {
	if *value == 0 {
		*value = fallback
	}
	if *value < minValue || *value > maxValue {
		return &ConfigurationError{field, *value, fmt.Sprintf("%v to %v", minValue, maxValue)}
	}
	*value = value.Truncate(time.Millisecond)
	return nil
}

// Init calls [New] and then [Guard.Start].
func Init(ctx context.Context, config Config) (*Guard, error) {
	g, err := New(config)
	if err != nil {
		return nil, err
	}
	return g, g.Start(ctx)
}

// Start checks the store, if it is a [claims.Checker], and starts the sweeper. ctx bounds only the
// check; the guard runs until Shutdown. Calling Start again starts no second sweeper. After
// Shutdown it returns [ErrClosed].
func (g *Guard) Start(ctx context.Context) (err error) {
	if checker, ok := g.config.Store.(claims.Checker); ok {
		if err := checker.Check(ctx); err != nil {
			return fmt.Errorf("idempotency: the store cannot be used: %w", err)
		}
	}
	g.host.Enter(func() {
		g.storeChecked = true
		switch {
		case g.closing:
			err = ErrClosed
			return
		case g.started:
			return
		}
		g.started = true
		if !g.config.DisableSweeper {
			g.startSweeper()
		}
	})
	return err
}

// admit returns an error if no key may be claimed now. With failOpen, a store that fails its check
// is still used, since it keeps most claims. Operations that must be remembered never set it.
func (g *Guard) admit(ctx context.Context, failOpen bool) error {
	if !g.storeChecked && !g.closing {
		if err := g.checkStore(ctx); err != nil && !failOpen {
			return fmt.Errorf("%w: the store cannot be used: %w", ErrUnavailable, err)
		}
	}
	if g.closing {
		return ErrClosed
	}
	return nil
}

const (
	checkInterval  = time.Second // shared by all callers
	reportInterval = time.Minute
)

// checkStore runs the store's Check, rate-limited, for a guard whose Start has not succeeded.
func (g *Guard) checkStore(ctx context.Context) (err error) {
	now := g.host.Monotonic()
	if g.checkErr != nil && now < g.nextCheck {
		return g.checkErr
	}
	g.nextCheck = now + checkInterval
	checker := g.config.Store.(claims.Checker)
	g.trackedCall(func() { err = checker.Check(ctx) })
	if ctx.Err() != nil { // cancellation says nothing about the store
		return err
	}
	g.checkErr, g.storeChecked = err, err == nil
	if err != nil && now >= g.nextReport {
		g.nextReport = now + reportInterval
		g.report(fmt.Errorf("idempotency: the store cannot be used: %w", err))
	}
	return err
}

// Shutdown stops the sweeper, releases its lease and rejects new executions. It waits for running
// executions and claims in progress, without cancelling them, and for at most one lease for
// outcomes that the store has not accepted.
//
// If ctx is done first, Shutdown returns an error that wraps its cause. Call it again to keep
// waiting.
func (g *Guard) Shutdown(ctx context.Context) (err error) {
	g.host.Enter(func() {
		g.closing = true
		if g.stopSweeper != nil {
			g.stopSweeper(ErrClosed)
		}
		g.changed.Broadcast()
		g.releaseQueued.Broadcast()
		// The renewer runs while any claim is held.
		for g.sweeping || g.renewerRunning || g.calls > 0 || g.background > 0 {
			if ctx.Err() != nil {
				err = fmt.Errorf("idempotency: shutdown: %d executions still run, %d are being claimed, stored or released: %w",
					len(g.held), g.calls+g.background, context.Cause(ctx))
				return
			}
			g.changed.Wait(ctx, -1)
		}
	})
	return err
}

// Stats returns a snapshot of the guard's counters.
func (g *Guard) Stats() (stats Stats) {
	g.host.Enter(func() { stats = g.stats })
	return stats
}

// Config returns the configuration with all defaults filled in.
func (g *Guard) Config() Config { return g.config }

// Report passes a background error to Config.OnError. It is for adapters.
func (g *Guard) Report(err error) { g.host.Enter(func() { g.report(err) }) }

// ReportClosed tells Config.OnError what an adapter does with calls that come after Shutdown. Only
// the guard's first such report is passed on.
func (g *Guard) ReportClosed(consequence string) {
	g.host.Enter(func() {
		if !g.reportedClosed {
			g.reportedClosed = true
			g.report(fmt.Errorf("idempotency: %s: %w", consequence, ErrClosed))
		}
	})
}

// report is Report for a caller that is inside Host.Enter.
func (g *Guard) report(err error) {
	g.runCallback(func() { g.config.OnError(err) })
}

// runCallback runs a user callback and discards its panic, which has no caller to propagate to.
func (g *Guard) runCallback(call func()) {
	g.host.GiveWay(func() {
		defer func() { host.Rethrow(recover()) }()
		call()
	})
}

// callStore runs a store call while other tasks proceed.
func (g *Guard) callStore(call func() error) (err error) {
	g.host.GiveWay(func() { err = call() })
	return err
}

// trackedCall is like callStore, but Shutdown waits for the call.
func (g *Guard) trackedCall(call func()) {
	g.calls++
	defer func() { // even if the store panics
		g.calls--
		if g.closing {
			g.changed.Broadcast()
		}
	}()
	g.host.GiveWay(call)
}

// newToken hashes three host IDs: two generated once per guard, and a fresh one. With random
// UUIDv7s that is 222 random bits, 74 of them new for each token.
func (g *Guard) newToken() (token claims.Token) {
	if g.secret == "" {
		g.secret = g.host.NewID() + g.host.NewID()
	}
	g.tokens++
	var buf [128]byte
	seed := append(append(buf[:0], g.secret...), g.host.NewID()...)
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(seed, g.tokens))
	copy(token[:], sum[:])
	return token
}

// unavailable wraps a store error in ErrUnavailable.
func unavailable(err error) error {
	if errors.Is(err, ErrUnavailable) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, err)
}
