package engine

import (
	"cmp"
	"context"
	"errors"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Workers that are free at the same time claim together: one update leases an attempt for each of
// them, under one token, and one query reads the events. The attempts are picked from a buffer of
// candidates. Candidates are not leased, so a process that dies spends none of their retries.

const (
	// candidateBatches is how many batches one scan buffers, up to mostCandidates attempts.
	candidateBatches = 16
	mostCandidates   = 1024
	// batchTries is how often a worker loses a race for candidates before it claims alone. Then
	// the server picks the attempt, so there is no race to lose.
	batchTries = 8
	// successDelay is the longest that a claim waits for workers that record their success.
	successDelay = 3 * batchDelay
)

// claimQueue is the state of the batched claims of an unordered topic.
type claimQueue struct {
	batcher[*claimRequest]
	candidates []attemptDocument // oldest first
	expires    time.Duration     // when the candidates are too old
	contended  bool              // a race was lost since the last scan
	aloneUntil time.Duration     // no batches before
}

// claimRequest is one worker's part in a batch. Without a result, nothing was due.
type claimRequest struct {
	execution *execution
	lost      bool // another claim took its candidate
	failed    bool
}

// errBatchFailed makes a worker back off. The worker that sent the batch reports the cause.
var errBatchFailed = errors.New("fencepost: batch failed")

// claimUnordered takes any attempt of the topic that is due.
func (w *workers) claimUnordered(ctx context.Context, topic *topicState, owner string) (x *execution, err error) {
	for try := 0; try < batchTries && w.host.Monotonic() >= topic.claims.aloneUntil; try++ {
		request := &claimRequest{failed: true}
		busy := topic.running > 1 || len(w.work.known) > 0 && w.options.Workers > 1
		topic.claims.do(w.core, request, busy, w.awaitSuccesses, func(batch []*claimRequest) {
			if w.host.Monotonic() >= topic.claims.expires {
				topic.claims.candidates = nil
			}
			switch {
			case w.closing || !topic.subscribed:
			case len(batch) == 1 && len(topic.claims.candidates) == 0:
				x, err = w.claimOldest(ctx, topic, owner)
			default:
				err = w.claimBatch(ctx, topic, owner, batch)
			}
			for _, request := range batch {
				request.failed = err != nil
			}
		})
		switch {
		case request.failed:
			return nil, cmp.Or(err, errBatchFailed)
		case request.execution != nil:
			return request.execution.admit(ctx)
		case !request.lost:
			return x, nil
		}
	}
	return w.claimOldest(ctx, topic, owner)
}

// awaitSuccesses lets the workers that are recording a success join a claim. Handlers never end at
// quite the same time, so without it batches split and stay split. While a handler runs, the
// database is not the bottleneck, and waiting would only idle a worker.
func (w *workers) awaitSuccesses() {
	if w.handling == 0 {
		w.successes.drain(w.core, min(successDelay, w.options.LockTimeout/100))
	}
}

// claimBatch leases a candidate for each request, as far as there are any.
func (w *workers) claimBatch(ctx context.Context, topic *topicState, owner string, batch []*claimRequest) error {
	q := &topic.claims
	if len(q.candidates) < len(batch) {
		if err := w.scanCandidates(ctx, topic, len(batch)); err != nil {
			return err
		}
	}
	picked := q.take(len(batch))
	if len(picked) == 0 {
		return nil
	}
	w.work.atLeast(topic, min(len(q.candidates), w.options.Workers))
	claimed, err := w.leaseAll(ctx, topic, owner, picked)
	for i, request := range batch[:len(picked)] {
		if request.lost = i >= len(claimed); !request.lost {
			request.execution = claimed[i]
		}
	}
	if len(claimed) < len(picked) {
		// Another process works on the same candidates: move away from it by a random distance.
		// The next scan starts at the oldest again.
		q.take(int(hash(w.host.NewID()) % uint32(len(q.candidates)/2+1)))
		q.contended = true
	}
	return err
}

func (q *claimQueue) take(most int) (taken []attemptDocument) {
	n := min(most, len(q.candidates))
	taken, q.candidates = q.candidates[:n], q.candidates[n:]
	return taken
}

var candidateFields = up("deliveryId", "eventId", "topic", "attempt")

func (w *workers) scanCandidates(ctx context.Context, topic *topicState, batch int) error {
	q, size := &topic.claims, batch
	if q.contended { // there must be room to move away from other processes
		size, q.contended = w.options.Workers, false
	}
	reply, err := w.run(ctx, store.Command{
		Point: protocol.AttemptScan, Kind: store.Find, Collection: w.collections.history,
		Filter: claimable(w.ofGroup, is("topic", topic.name)), Sort: byDate, Hint: indexClaimable,
		Projection: candidateFields, Limit: int64(min(candidateBatches*size, mostCandidates)),
	})
	// A concurrent scan may have refilled the buffer, and this result has what was taken since.
	if err == nil && len(q.candidates) < batch {
		q.candidates, q.expires = decodeAttempts(reply.Documents), w.host.Monotonic()+protocol.CandidateLifetime
	}
	return err
}

// leaseAll leases those of the attempts that are still free, and reads their events.
func (w *workers) leaseAll(ctx context.Context, topic *topicState, owner string, attempts []attemptDocument) ([]*execution, error) {
	held := lease{token: w.host.NewID(), deadline: w.deadline(w.host.Monotonic())}
	ids := among("_id", attempts, func(a attemptDocument) string { return a.id })
	leased := bson.D{ids, is("status", statusPending), is("lockToken", held.token)}
	reply, err := w.run(ctx, store.Command{
		Point: protocol.AttemptClaim, Kind: store.Update, Collection: w.collections.history,
		Filter: claimable(ids), Multi: true, Hint: indexID,
		Pipeline: []bson.D{{is("$set", w.leaseFields(owner, held.token, nil))}},
	})
	if err != nil {
		w.releaseBatch(ctx, leased, len(attempts))
		return nil, err
	}
	if reply.Matched == 0 {
		return nil, nil
	}
	var unsure bson.D
	if int(reply.Matched) < len(attempts) {
		unsure = leased
	}
	found, err := w.readClaimed(ctx, attempts, unsure, reply.Time)
	if err != nil {
		// Many large events may not fit into the client's timeout.
		topic.claims.aloneUntil = w.host.Monotonic() + w.options.LockTimeout
		w.releaseBatch(ctx, leased, int(reply.Matched))
		return nil, err
	}
	w.work.rounds++
	var claimed []*execution
	for _, attempt := range attempts {
		if unsure == nil || found.attempts[attempt.id] {
			claimed = append(claimed, &execution{
				workers: w, topic: topic, attempt: attempt, lease: held, signal: w.host.NewSignal(),
				delivery: found.deliveries[attempt.deliveryID], event: found.events[attempt.eventID],
			})
		}
	}
	return claimed, nil
}

// releaseBatch releases a batch that may hold up to so many attempts. The server may be in the
// middle of the claim, so it keeps trying until all are back or the claim can no longer arrive.
func (w *workers) releaseBatch(ctx context.Context, leased bson.D, outstanding int) {
	release := func(ctx context.Context) (all bool, err error) {
		reply, err := w.run(ctx, store.Command{
			Point: protocol.AttemptRelease, Kind: store.Update, Collection: w.collections.history,
			Filter: leased, Update: unlock, Multi: true, Hint: indexID,
		})
		if err == nil {
			outstanding -= int(reply.Matched)
		}
		return outstanding <= 0, err
	}
	all, err := release(ctx)
	if !all {
		w.doubts.add(release)
	}
	w.report(err)
}
