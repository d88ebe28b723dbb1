package idempotency

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/internal/recheck"
)

// SweeperConfig configures the sweeper, which deletes expired claims so that they do not use space
// until their TTL. Requests do not depend on it: they take an expired claim over themselves. Every
// field has a default.
type SweeperConfig struct {
	// Interval is the time between passes. Default 5 minutes.
	Interval time.Duration
	// IntervalJitterRatio staggers the processes: each picks one random interval between (1-ratio)
	// and (1+ratio) times Interval. Default 0.2; at most 0.9; NoJitter (-1) disables it.
	IntervalJitterRatio float64
	// BatchSize is a hint for how many records one batch scans, including those of other services.
	// Default 1000.
	BatchSize int
	// MaxBatchesPerPass limits a pass. The next pass resumes where it stopped. Default 100.
	MaxBatchesPerPass int
	// OnTruncated is called when a pass stops before it has scanned all records. It must not block.
	OnTruncated func(SweepStats)
}

// NoJitter, as IntervalJitterRatio, makes the sweeper use exactly its Interval.
const NoJitter = -1

// SweepStats holds the counters of this process's sweeper, cumulative since Start.
type SweepStats struct {
	Passes    int64 // started while holding the sweep lease
	Truncated int64 // ended by MaxBatchesPerPass
	Cycles    int64 // full scans completed
	Scanned   int64 // records that the server was asked to scan, of any service
	Matched   int64 // scanned records that belong to this service
	Released  int64
	Skipped   int64 // passes skipped because another process held the sweep lease
}

func (c *SweeperConfig) applyDefaults() error {
	switch {
	case c.IntervalJitterRatio == 0:
		c.IntervalJitterRatio = 0.2
	case c.IntervalJitterRatio == NoJitter:
	case !(c.IntervalJitterRatio > 0 && c.IntervalJitterRatio <= 0.9): // also rejects NaN
		return &ConfigurationError{"Config.Sweeper.IntervalJitterRatio", c.IntervalJitterRatio, "positive and at most 0.9, or NoJitter"}
	}
	for _, option := range []struct {
		field    string
		value    *int
		fallback int
	}{{"BatchSize", &c.BatchSize, 1000}, {"MaxBatchesPerPass", &c.MaxBatchesPerPass, 100}} {
		if *option.value == 0 {
			*option.value = option.fallback
		}
		if *option.value < 1 || *option.value > 1_000_000 {
			return &ConfigurationError{"Config.Sweeper." + option.field, *option.value, "1 to 1,000,000"}
		}
	}
	if c.OnTruncated == nil {
		c.OnTruncated = func(SweepStats) {}
	}
	return normalizeDuration("Config.Sweeper.Interval", &c.Interval, 5*time.Minute, time.Millisecond, 24*time.Hour)
}

// jitteredInterval maps a random token to an interval, uniformly over the allowed range.
func (c SweeperConfig) jitteredInterval(random claims.Token) time.Duration {
	if c.IntervalJitterRatio == NoJitter {
		return c.Interval
	}
	unit := float64(binary.BigEndian.Uint64(random[:])>>11) / (1 << 53) // in [0, 1)
	factor := 1 + c.IntervalJitterRatio*(2*unit-1)
	return time.Duration(math.Round(factor * float64(c.Interval)))
}

func (g *Guard) startSweeper() {
	ctx, cancel := context.WithCancelCause(context.Background())
	g.stopSweeper, g.sweeping = cancel, true
	jitteredInterval := g.config.Sweeper.jitteredInterval(g.newToken())
	g.host.Go("idempotency sweeper", func() {
		defer func() {
			g.sweeping = false
			g.changed.Broadcast()
		}()
		for g.host.Sleep(ctx, jitteredInterval) == nil {
			if err := g.sweep(ctx); err != nil && ctx.Err() == nil {
				g.report(fmt.Errorf("idempotency: sweeper: %w", err))
			}
		}
	})
}

// Sweep runs one pass now, unless another process of the service is sweeping. It then checks the
// store again, and returns any failure. After Shutdown it returns [ErrClosed].
func (g *Guard) Sweep(ctx context.Context) (err error) {
	g.host.Enter(func() {
		if g.closing {
			err = ErrClosed
			return
		}
		err = g.sweep(ctx)
	})
	return err
}

// sweep runs one pass. It acquires the sweep lease, resumes from the shared cursor, saves the
// cursor after each batch, and releases the lease.
func (g *Guard) sweep(ctx context.Context) error {
	token := g.newToken()
	turn, err := g.sweepTurn(ctx, claims.SweepRequest{Token: token})
	if err != nil {
		return err
	}
	stats := &g.stats.Sweep
	if !turn.Held {
		stats.Skipped++
		return nil
	}
	stats.Passes++
	cursor, finished, err := g.sweepBatches(ctx, token, turn.Cursor)
	if err == nil && !finished {
		stats.Truncated++
		snapshot := *stats
		g.runCallback(func() { g.config.Sweeper.OnTruncated(snapshot) })
	}
	_, finishErr := g.sweepTurn(context.WithoutCancel(ctx), claims.SweepRequest{Token: token, Finish: true, Cursor: cursor})
	if err == nil {
		err = finishErr
	}
	return errors.Join(err, g.recheckStore(ctx))
}

// recheckStore repeats the store's Check, because a failover may have changed the server.
func (g *Guard) recheckStore(ctx context.Context) error {
	checker, ok := g.config.Store.(claims.Checker)
	if !ok {
		return nil
	}
	var again recheck.Recheck
	if g.storeChecked { // otherwise the store has yet to create what it needs
		ctx = recheck.With(ctx, &again)
	}
	err := g.callStore(func() error { return checker.Check(ctx) })
	if again.Warning != nil {
		g.report(again.Warning)
	}
	return err
}

func (g *Guard) sweepTurn(ctx context.Context, request claims.SweepRequest) (turn claims.SweepTurn, err error) {
	request.Lease = g.config.Lease
	err = g.callStore(func() error {
		turn, err = g.config.Store.SweepTurn(ctx, request)
		return err
	})
	return turn, err
}

// sweepBatches returns the cursor for the next pass, and false if this one stopped early.
func (g *Guard) sweepBatches(ctx context.Context, token claims.Token, cursor claims.Cursor) (next claims.Cursor, finished bool, err error) {
	stats := &g.stats.Sweep
	for batch := 1; ; batch++ {
		if ctx.Err() != nil {
			return cursor, false, context.Cause(ctx)
		}
		var page claims.SweepPage
		err = g.callStore(func() error {
			page, err = g.config.Store.Sweep(ctx, cursor, g.config.Sweeper.BatchSize)
			return err
		})
		if err != nil {
			return cursor, false, err
		}
		stats.Scanned += int64(page.Scanned)
		stats.Matched += int64(page.Matched)
		stats.Released += int64(page.Released)
		cursor = page.Next
		if cursor == "" {
			stats.Cycles++
			return "", true, nil
		}
		if batch == g.config.Sweeper.MaxBatchesPerPass {
			return cursor, false, nil
		}
		turn, err := g.sweepTurn(ctx, claims.SweepRequest{Token: token, Save: true, Cursor: cursor})
		if err != nil || !turn.Held { // the lease is lost: its new holder continues
			return cursor, true, err
		}
	}
}
