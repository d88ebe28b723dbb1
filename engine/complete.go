package engine

import (
	"context"
	"errors"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// succeed acknowledges the attempt, and has the delivery ended while the worker goes on. In an
// ordered topic it ends the delivery itself, to make the next one the head, unless it prefetches.
func (x *execution) succeed() error {
	w := x.workers
	own := &success{execution: x}
	switch {
	case x.prefetched && w.canHandOff(x):
		own.done = x.handOff(x.takePrefetched())
	case x.prefetched:
		w.succeedAll([]*success{own})
	case x.order == nil:
		w.successes.do(w.core, own, x.topic.running > 1, nil, func(batch []*success) {
			if len(batch) == 1 {
				own.done, own.err = true, x.succeedAlone()
				return
			}
			w.succeedAll(batch)
		})
	}
	if !own.done {
		return x.succeedAlone()
	}
	return own.err
}

func (x *execution) succeedAlone() error {
	w := x.workers
	ended, err := x.complete(protocol.AttemptSucceed, statusSuccess, nil)
	if err != nil {
		return err
	}
	if x.succeeded = true; x.order == nil {
		w.endings.add(ending{delivery: x.delivery, attempt: ended})
		return nil
	}
	_, err = w.deliveries.finishSuccess(w.context, ended)
	return err
}

// success is one worker's part in a batch of acknowledgements.
type success struct {
	*execution
	done bool
	err  error
}

// succeedAll acknowledges attempts with one command, each fenced by its token. The reply only
// counts matches. Unless all matched, each worker goes on alone and learns its own outcome.
func (w *workers) succeedAll(batch []*success) {
	var statements []store.Statement
	for _, claimed := range groupBy(batch, func(s *success) string { return s.token }) {
		ids := among("_id", claimed, func(s *success) string { return s.attempt.id })
		statements = append(statements, store.Statement{
			Filter:   bson.D{ids, is("status", statusPending), is("lockToken", claimed[0].token)},
			Pipeline: completion(statusSuccess, nil), Multi: true,
		})
	}
	for _, s := range batch {
		s.sent = true
	}
	reply, err := w.run(w.context, store.Command{
		Point: protocol.AttemptSucceed, Kind: store.Update, Collection: w.collections.history,
		Statements: statements, Unordered: true, Hint: indexID,
	})
	if err != nil || int(reply.Matched) < len(batch) {
		w.report(err)
		return
	}
	for _, s := range batch {
		s.done = true
		s.acknowledged(reply.Time)
	}
}

// acknowledged leaves the delivery to endings, after an update has recorded the success.
func (x *execution) acknowledged(written bson.Timestamp) {
	if x.succeeded = true; x.prefetched {
		x.topic.succeeded = append(x.topic.succeeded, x.delivery.id)
	}
	x.workers.endings.add(ending{x.delivery, x.attempt, written})
}

// fail records why the attempt failed, then creates the next one or ends the delivery.
func (x *execution) fail(why failure) error {
	ended, err := x.complete(protocol.AttemptFail, statusError, &why)
	if err == nil {
		_, err = x.workers.deliveries.afterError(x.workers.context, x.topic, x.delivery, ended)
	}
	return err
}

// closeLeftover ends a claimed attempt that must not run because its delivery has ended or is gone.
func (x *execution) closeLeftover(ctx context.Context, delivery deliveryDocument) error {
	ended, err := x.complete(protocol.AttemptFail, statusError, leftoverFailure(delivery.status))
	if err == nil {
		err = x.workers.retention.expireLeftover(ctx, ended, delivery)
	}
	return err
}

// complete writes the attempt's outcome, fenced by status and token: only who holds the lease can
// write it, once.
//
// When the outcome of the write itself is unknown it is sent again for a lock timeout, and if it
// then matches nothing, our own token is read back to learn whether an earlier sending was applied.
// A failing database never becomes a failed handler.
func (x *execution) complete(point store.Point, status string, why *failure) (attemptDocument, error) {
	w := x.workers
	command := store.Command{
		Point: point, Kind: store.FindAndModify, Collection: w.collections.history,
		Filter:   x.fence(),
		Hint:     indexID,
		Pipeline: completion(status, why),
	}
	// Not until x.deadline: heartbeats that get through would push that away for ever.
	until := w.host.Monotonic() + w.options.LockTimeout
	for try := 0; ; try++ {
		reply, err := w.run(w.context, command)
		switch {
		case reply.Document != nil:
			ended := decodeAttempt(reply.Document)
			w.attemptEnded(ended)
			return ended, nil
		case err == nil && (try > 0 || x.sent):
			ended, err := x.verify(status, why)
			if err != nil && !errors.Is(err, ErrLeaseLost) {
				w.deliveries.tear(x.delivery.id)
			}
			return ended, err
		case err == nil:
			return attemptDocument{}, x.fencedOut(status)
		case w.context.Err() != nil || w.host.Monotonic() >= until:
			w.deliveries.tear(x.delivery.id)
			return attemptDocument{}, err
		}
		w.report(err)
		if err := w.host.Sleep(w.context, w.resendDelay(try)); err != nil {
			return attemptDocument{}, err
		}
	}
}

func (x *execution) fencedOut(status string) error {
	what := "its " + status + " was fenced out"
	if x.topic.subscription.policy.delivery != string(AtMostOnce) {
		what += ", and the event may be handled again"
	}
	return x.leaseLost(what)
}

// fence is the filter that only the holder of the lease matches.
func (x *execution) fence() bson.D {
	return bson.D{is("_id", x.attempt.id), is("status", statusPending), is("lockToken", x.token)}
}

// completion is the update that ends an attempt. The lock fields stay, so that history shows who
// did it. expiresAt goes: nothing may expire before its delivery has ended.
func completion(status string, why *failure) []bson.D {
	set := bson.D{
		is("status", status),
		is("endedAt", "$$NOW"),
		is("durationMs", bson.D{is("$subtract", bson.A{"$$NOW", "$startedAt"})}),
	}
	if why != nil {
		set = append(set, is("error", bson.D{is("$literal", why.document())}))
	}
	return []bson.D{{is("$set", set)}, {is("$unset", bson.A{"expiresAt"})}}
}

func (x *execution) verify(status string, why *failure) (attemptDocument, error) {
	w := x.workers
	found, err := w.findOne(w.context, store.Command{
		Point: protocol.AttemptVerify, Collection: w.collections.history,
		Filter: bson.D{is("_id", x.attempt.id), is("lockToken", x.token), is("status", status)},
	})
	if err != nil {
		return attemptDocument{}, err
	}
	ended := decodeAttempt(found)
	if found == nil || (why != nil && ended.errorCode != why.code) {
		return attemptDocument{}, x.fencedOut(status)
	}
	w.attemptEnded(ended)
	return ended, nil
}

func (w *workers) resendDelay(try int) time.Duration {
	return min(w.options.LockTimeout/20<<min(try, 5), w.options.LockTimeout/3)
}
