// Package lease runs a job in one process at a time. It holds a lease in Redis, renews it while the
// job runs, and gives each holder an increasing fencing token.
//
//	nightly, err := lease.New(client, "nightly-report", lease.Options{})
//	...
//	err = nightly.Do(ctx, func(ctx context.Context, fence uint64) error { return report(ctx) })
//
// Options.TTL is how long a crash goes unnoticed, not a limit on the job: the lease is renewed
// every TTL/2. The job's context is cancelled before another process can acquire the lease.
//
// Holders can still overlap: if the job ignores cancellation, if its process is paused, or for up
// to TTL/2 if Redis loses the lease in a flush or a failover. Send the fencing token with every
// write, and have the receiver reject one that is lower than the highest it has seen.
package lease

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redisport/goredis"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
)

var (
	// ErrHeld means that another process holds the lease. It is wrapped in a *HeldError.
	ErrHeld = errors.New("lease is held")
	// ErrLate means that the grant arrived when the lease was about to expire, so no work was
	// started.
	ErrLate = errors.New("lease granted too late")
	// ErrLost is the cancellation cause of the work's context when the lease is lost or about to
	// expire.
	ErrLost = errors.New("lease lost")
	// ErrReleased is the cancellation cause of the work's context after Release.
	ErrReleased = errors.New("lease released")
)

// HeldError reports that another process holds the lease, which expires after Left unless it is
// renewed. It wraps [ErrHeld].
type HeldError struct {
	Name string
	Left time.Duration
}

func (e *HeldError) Error() string { return fmt.Sprintf("%v: %s, for %v", ErrHeld, e.Name, e.Left) }

// Unwrap returns ErrHeld.
func (e *HeldError) Unwrap() error { return ErrHeld }

// Options configures a lease. Every field has a default.
type Options struct {
	// TTL is how long the lease lasts without renewal, and so how soon a crash is noticed. Default
	// 15 s; from 100 ms to 1 h.
	TTL time.Duration
	// Margin is how long before an unrenewed lease expires the work is cancelled. Default TTL/5; it
	// must be below TTL/2.
	Margin time.Duration
	// OnError receives renewal and release errors. It must not block. Default: log them to
	// slog.Default.
	OnError func(error)
	// Host provides time, IDs and tasks; simulations replace it. Default host.New.
	Host host.Host
}

// Single is a lease with one holder at a time. It is safe for concurrent use; each Acquire competes
// as a separate holder.
type Single struct {
	name          string
	port          redisport.Port
	options       Options
	host          host.Host
	serverChecked bool // the server passed Port.Check
}

var validName = regexp.MustCompile(`^[A-Za-z0-9._:-]{1,200}$`)

// New returns the named lease, stored through client. The caller must still close the client.
func New(client redis.UniversalClient, name string, options Options) (*Single, error) {
	port, err := goredis.New(client, goredis.Options{})
	if err != nil {
		return nil, err
	}
	return Over(port, name, options)
}

// Over is like [New], but takes a [redisport.Port], such as a simulated one, instead of a client.
func Over(port redisport.Port, name string, options Options) (*Single, error) {
	if port == nil {
		return nil, &idempotency.ConfigurationError{Field: "port", Value: nil, Allowed: "a port, for example from package goredis"}
	}
	if !validName.MatchString(name) {
		return nil, &idempotency.ConfigurationError{Field: "name", Value: name, Allowed: "1 to 200 letters, digits, '.', '_', ':' and '-'"}
	}
	if options.TTL == 0 {
		options.TTL = 15 * time.Second
	}
	if options.TTL < 100*time.Millisecond || options.TTL > time.Hour {
		return nil, &idempotency.ConfigurationError{Field: "Options.TTL", Value: options.TTL, Allowed: "100ms to 1h"}
	}
	if options.Margin == 0 {
		options.Margin = options.TTL / 5
	}
	if options.Margin < 0 || options.Margin >= options.TTL/2 {
		return nil, &idempotency.ConfigurationError{Field: "Options.Margin", Value: options.Margin, Allowed: "positive and below TTL/2"}
	}
	if options.OnError == nil {
		options.OnError = func(err error) { slog.Default().Error("fencepost: lease", slog.Any("error", err)) }
	}
	if options.Host == nil {
		options.Host = host.New(host.Options{})
	}
	return &Single{name: name, port: port, options: options, host: options.Host}, nil
}

// Acquire takes the lease, or returns a [*HeldError]. It fails on a server that evicts keys.
// Cancelling ctx cancels the work, but the lease is renewed until [Handle.Release], so that no
// other process starts while the work winds down.
//
// If Redis does not reply, the lease may be held with no owner until TTL expires. If the reply is
// so late that the work would be cancelled immediately, Acquire releases the lease, which can take
// as long again, and returns [ErrLate].
func (s *Single) Acquire(ctx context.Context) (handle *Handle, err error) {
	s.host.Enter(func() { handle, err = s.acquire(ctx) })
	return handle, err
}

func (s *Single) acquire(ctx context.Context) (*Handle, error) {
	if !s.serverChecked {
		var err error
		s.host.GiveWay(func() { err = s.port.Check(ctx) })
		if err != nil {
			return nil, fmt.Errorf("acquiring lease %s: %w", s.name, err)
		}
		s.serverChecked = true
	}
	h := &Handle{lease: s, changed: s.host.NewSignal(), sentAt: s.host.Monotonic()}
	h.token = newToken(s.host.NewID(), s.host.NewID())
	state, err := h.step(ctx, redisport.Acquire)
	if err != nil {
		return nil, fmt.Errorf("acquiring lease %s: %w", s.name, err)
	}
	if !state.Held {
		return nil, &HeldError{Name: s.name, Left: state.Left}
	}
	if waited := s.host.Monotonic() - h.sentAt; waited >= s.options.TTL-s.options.Margin {
		// If this fails too, the lease expires soon.
		_, _ = h.step(context.WithoutCancel(ctx), redisport.GiveUp)
		return nil, fmt.Errorf("%w: %s was granted after %v, of %v", ErrLate, s.name, waited, s.options.TTL)
	}
	h.fence = state.Fence
	h.context, h.cancel = context.WithCancelCause(ctx)
	s.host.Go("lease "+s.name, h.renewLoop)
	return h, nil
}

// Do acquires the lease, runs function, and releases the lease, even on panic.
//
// If function did not run, Do returns the error of [Single.Acquire]. Otherwise it returns the
// function's error or, if that is nil and the lease was lost meanwhile, [ErrLost]. A lease that
// cannot be released expires after TTL.
func (s *Single) Do(ctx context.Context, function func(ctx context.Context, fence uint64) error) (err error) {
	if function == nil {
		return &idempotency.ConfigurationError{Field: "function", Value: nil, Allowed: "a function"}
	}
	handle, err := s.Acquire(ctx)
	if err != nil {
		return err
	}
	defer func() {
		value := recover()
		host.Rethrow(value)
		if released := handle.Release(context.WithoutCancel(ctx)); err == nil && errors.Is(released, ErrLost) {
			err = released
		}
		if value != nil {
			panic(value)
		}
	}()
	return function(handle.Context(), handle.Fence())
}
