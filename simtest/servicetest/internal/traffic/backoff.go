package traffic

// The time between two tries. Each try may cost the application a password hash, and a long fault
// would otherwise get over a thousand.

import (
	"context"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

// quickTries is how many tries follow each other at the usual delay, and maxDoublings how often
// that delay may then double.
const quickTries, maxDoublings = 8, 4

func (t *Traffic) retryDelay() time.Duration { return max(time.Second, t.Recovery/16) }

// awaitRetry sleeps after a number of failed tries. After the first few, the wait doubles with
// each further try, except while the application recovers. An application may need several tries
// for that, as when each finds one dead connection of a pool.
func (t *Traffic) awaitRetry(ctx context.Context, d *Delivery, tries int) error {
	delays := 1 << min(max(0, tries-quickTries), maxDoublings)
	for {
		err := crashtable.Sleep(ctx, t.retryDelay())
		delays--
		if err != nil || delays == 0 || t.isRecovering(d) {
			return err
		}
	}
}

// isRecovering reports whether the faults are over, and the application has yet to use up its time.
// Only after a fault that wears clients out, or a call that hangs, does the client go on for long.
func (t *Traffic) isRecovering(d *Delivery) (is bool) {
	t.Run.Inspect(func(now crashtable.Moment) {
		over := t.Run.Over()
		isLate := t.Run.Has(history.Wears|history.Hangs) && now.Time > max(over, d.Offer.At.Time)+t.Recovery
		is = over < now.Time && !isLate
	})
	return is
}
