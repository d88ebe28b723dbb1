package pgconsumer

import (
	"context"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
)

const (
	sweepInterval = 24 * time.Hour
	sweepBatch    = 1000
	minSweepAge   = time.Minute // an untyped 30 means 30 ns, and would delete every claim
)

// Sweep deletes all claims older than olderThan, batch per transaction. Concurrent sweeps do not
// block each other.
func (c *Consumer) Sweep(ctx context.Context, olderThan time.Duration, batch int) (deleted int64, err error) {
	if err := checkSweep(olderThan, batch); err != nil {
		return 0, err
	}
	for {
		rows, err := c.sweepOnce(ctx, olderThan, batch)
		deleted += rows
		if err != nil || rows < int64(batch) {
			return deleted, err
		}
	}
}

// Sweep implements durable.Sweep.
func Sweep(ctx context.Context, db pgport.Executor, olderThan time.Duration, batch int) (int64, error) {
	if err := checkSweep(olderThan, batch); err != nil {
		return 0, err
	}
	return db.Exec(ctx, pgport.Sweep, olderThan.Microseconds(), int64(batch))
}

func checkSweep(olderThan time.Duration, batch int) error {
	switch {
	case olderThan < minSweepAge:
		return &idempotency.ConfigurationError{
			Field: "olderThan", Value: olderThan,
			Allowed: "at least 1m, and longer than an event can be delivered again",
		}
	case batch < 1:
		return &idempotency.ConfigurationError{Field: "batch", Value: batch, Allowed: "1 or more"}
	}
	return nil
}

func (c *Consumer) sweepOnce(ctx context.Context, olderThan time.Duration, batch int) (rows int64, err error) {
	tx, err := c.db.Begin(ctx, pgport.ReadCommitted)
	if err != nil {
		return 0, fmt.Errorf("durable: sweep: %w", err)
	}
	defer func() { _ = tx.Rollback(context.WithoutCancel(ctx)) }()
	rows, err = tx.Exec(ctx, pgport.Sweep, olderThan.Microseconds(), int64(batch))
	if err != nil {
		return 0, fmt.Errorf("durable: sweep: %w", err)
	}
	if err := tx.Commit(ctx); err != nil {
		return 0, fmt.Errorf("durable: sweep: commit: %w", err)
	}
	return rows, nil
}

// Start starts the sweeper, which deletes claims older than Options.Retention now and then once a
// day. It does nothing if called again or after Shutdown.
func (c *Consumer) Start() {
	c.host.Enter(func() {
		if c.running || c.closed {
			return
		}
		ctx, cancel := context.WithCancelCause(context.Background())
		c.stop, c.running = cancel, true
		c.host.Go("durable sweeper", func() {
			defer func() {
				c.running = false
				c.changed.Broadcast()
			}()
			for ok := true; ok; ok = c.host.Sleep(ctx, sweepInterval) == nil {
				c.host.GiveWay(func() {
					if _, err := c.Sweep(ctx, c.options.Retention, sweepBatch); err != nil && ctx.Err() == nil {
						c.report(err)
					}
				})
			}
		})
	})
}

// report calls OnError and discards its panic, which has no caller to propagate to.
func (c *Consumer) report(err error) {
	defer func() { host.Rethrow(recover()) }()
	c.options.OnError(err)
}

// Shutdown stops the sweeper, and waits until it exits or ctx is done.
func (c *Consumer) Shutdown(ctx context.Context) (err error) {
	c.host.Enter(func() {
		c.closed = true
		if c.stop != nil {
			c.stop(nil)
		}
		for c.running {
			if ctx.Err() != nil {
				err = fmt.Errorf("durable: shutdown: %w", context.Cause(ctx))
				return
			}
			c.changed.Wait(ctx, -1)
		}
	})
	return err
}
