// Package latency estimates how long a call takes, to tell clients when to retry one that is in
// flight.
package latency

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
)

// Estimator keeps an exponential moving average of call durations. The zero value is ready to use.
// It is safe for concurrent use.
type Estimator struct{ mean atomic.Int64 }

// window is roughly how many recent calls the average covers.
const window = 8

// Observe records the duration of a call.
func (e *Estimator) Observe(d time.Duration) {
	d = max(d, 1)
	for {
		old := e.mean.Load()
		mean := int64(d)
		if old > 0 {
			mean = max(1, old+(int64(d)-old)/window)
		}
		if e.mean.CompareAndSwap(old, mean) {
			return
		}
	}
}

// CapRetryAfter lowers an InFlightError's RetryAfter to the average call duration, so that the
// client need not wait out the whole lease. It returns other errors unchanged.
func (e *Estimator) CapRetryAfter(err error) error {
	inFlight, ok := errors.AsType[*idempotency.InFlightError](err)
	mean := time.Duration(e.mean.Load())
	if mean == 0 || !ok || inFlight.RetryAfter <= mean {
		return err
	}
	return &idempotency.InFlightError{RetryAfter: mean}
}
