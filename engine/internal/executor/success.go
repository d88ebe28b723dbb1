package executor

import (
	"context"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// A success takes two writes: the attempt ends, fenced by its token, and then the delivery ends. If
// the process dies between them, or the second fails, reconciliation ends the delivery.
//
//	the attempt is                 ended by               its delivery by
//	of an ordered topic            succeedAlone           succeedAlone
//	of an ordered topic's window   handOff, succeedBatch  the completer
//	of an unordered topic          succeedWithOthers      the completer
//
// Only the first row is needed for correctness. The others share a command with further attempts,
// and its reply only counts matches. So unless all have matched, the state stays inBatch, and each
// execution falls back on succeedAlone.

// succeed records the attempt's success.
func (x *execution) succeed() error {
	switch {
	case x.order == nil:
		return x.succeedWithOthers(x.topic.Running > 1, nil)
	case x.prefetched && x.canHandOff():
		x.handOff(x.takePrefetched())
	case x.prefetched:
		x.succeedBatch([]*execution{x})
	}
	if x.state == succeeded {
		return nil
	}
	return x.succeedAlone()
}

// succeedAlone records the success with its own command. In an ordered topic it also ends the
// delivery, which unblocks the next one. In an unordered topic the completer does.
func (x *execution) succeedAlone() error {
	ended, err := x.complete(nil)
	if err != nil {
		return err
	}
	x.state.on(successStored)
	if x.order == nil {
		x.completeLater(completion{delivery: x.delivery, attempt: ended})
		return nil
	}
	_, err = x.maintenance.AfterSuccess(x.Context, ended)
	return err
}

// succeedWithOthers joins the successes of other workers in unordered topics. busy and linger are
// the arguments of batcher.do.
func (x *execution) succeedWithOthers(busy bool, linger func()) (err error) {
	x.successes.do(x.Process, x, busy, linger, func(batch []*execution) {
		if len(batch) == 1 {
			err = x.succeedAlone()
			return
		}
		x.succeedBatch(batch)
	})
	if err != nil || x.state == succeeded {
		return err
	}
	return x.succeedAlone()
}

// succeedBatch records successes with one command.
func (e *Executor) succeedBatch(batch []*execution) {
	for _, x := range batch {
		x.state.on(batchSent)
	}
	reply, err := e.Run(e.Context, e.hurried(e.Commands.SucceedBatch(lifecycle.Map(batch, (*execution).held)), 0))
	if err != nil || int(reply.Matched) < len(batch) {
		e.Report(err)
		return
	}
	for _, x := range batch {
		x.succeededInBatch(reply.Time)
	}
}

// succeededInBatch leaves the delivery to the completer. Until that has ended it, an ordered topic
// skips it when it looks for its head.
func (x *execution) succeededInBatch(written bson.Timestamp) {
	x.state.on(successStored)
	if x.prefetched {
		x.topic.Completing = append(x.topic.Completing, x.delivery.ID)
	}
	x.completeLater(completion{x.delivery, x.attempt, written})
}

// succeedInBackground records a success in a task of its own, so that the worker can claim its next
// attempt meanwhile. The lease is renewed until then. At most Workers successes are outstanding,
// which bounds what a crash runs again, and stops the workers if successes cannot be stored.
func (x *execution) succeedInBackground() {
	if x.backgroundEnded == nil {
		x.backgroundEnded = x.Host.NewSignal()
	}
	for x.backgroundCount >= x.Workers {
		x.backgroundEnded.Wait(context.Background(), -1)
	}
	x.backgroundCount++
	x.Go("success "+x.attempt.ID, func() {
		_ = x.Supervise(func() error { return x.succeedWithOthers(true, x.linger) })
		x.finish()
		x.backgroundCount--
		x.backgroundEnded.Broadcast()
	})
}

// linger keeps a batch of successes open for the handlers that still run. No worker waits for a
// batch that was opened in the background.
func (e *Executor) linger() {
	if e.handlers > 0 {
		e.successes.awaitSize(e.Process, e.Workers/2, min(protocol.MaxSuccessDelay, e.LockTimeout/100))
	}
}
