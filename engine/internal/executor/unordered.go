package executor

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/lease"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// Workers that are free at the same time claim together: one update leases an attempt for each of
// them, under one token, and one query reads the events. The attempts are picked from a buffer of
// candidates. Candidates are not leased, so a process that dies spends none of their retries.

const (
	// candidateBatches is how many batches one scan buffers, up to maxCandidates attempts.
	candidateBatches = 16
	maxCandidates    = 1024
	// batchTries is how many races for candidates a worker may lose before it claims alone. Then
	// the server picks the attempt, so there is no race to lose.
	batchTries = 8
)

// claimQueue is the state of a topic's batched claims. Times are monotonic.
type claimQueue struct {
	batcher[*claimRequest]
	candidates []lifecycle.Attempt // oldest first
	expires    time.Duration       // of the candidates
	contended  bool                // a race was lost since the last scan
	aloneUntil time.Duration       // batching is off until then
}

func (q *claimQueue) take(limit int) (taken []lifecycle.Attempt) {
	n := min(limit, len(q.candidates))
	taken, q.candidates = q.candidates[:n], q.candidates[n:]
	return taken
}

// claimRequest is one worker's entry in a batch. An empty result means that no attempt was due.
type claimRequest struct {
	execution *execution
	lost      bool // another claim took its candidate
	failed    bool
}

// claimUnordered leases any attempt of the topic that is due.
func (e *Executor) claimUnordered(topic *subscription.Topic, owner string) (x *execution, err error) {
	q := &e.stateOf(topic).claims
	for try := 0; try < batchTries && e.Now() >= q.aloneUntil; try++ {
		request := &claimRequest{failed: true}
		busy := topic.Running > 1 || (e.hints.HasKnown() && e.Workers > 1)
		q.do(e.Process, request, busy, nil, func(batch []*claimRequest) {
			if e.Now() >= q.expires {
				q.candidates = nil
			}
			switch {
			case e.Closing || !topic.Subscribed:
			case len(batch) == 1 && len(q.candidates) == 0:
				x, err = e.claimOldest(topic, owner)
			default:
				err = e.claimBatch(topic, owner, batch)
			}
			for _, request := range batch {
				request.failed = err != nil
			}
		})
		switch {
		case request.failed:
			return nil, cmp.Or(err, process.ErrReported) // by the worker that sent the batch
		case request.execution != nil:
			return request.execution.admit()
		case !request.lost:
			return x, nil
		}
	}
	return e.claimOldest(topic, owner)
}

func (e *Executor) claimOldest(topic *subscription.Topic, owner string) (*execution, error) {
	x := e.newExecution(topic, owner, nil)
	return x.claim(e.Commands.ClaimOldest(topic.Name, x.newClaim()))
}

// claimBatch leases a candidate for each request, as far as there are any.
func (e *Executor) claimBatch(topic *subscription.Topic, owner string, batch []*claimRequest) error {
	q := &e.stateOf(topic).claims
	if len(q.candidates) < len(batch) {
		if err := e.scanCandidates(topic, q, len(batch)); err != nil {
			return err
		}
	}
	picked := q.take(len(batch))
	if len(picked) == 0 {
		return nil
	}
	e.hints.AtLeast(topic, min(len(q.candidates), e.Workers))
	claimed, err := e.leaseAll(topic, owner, picked)
	for i, request := range batch[:len(picked)] {
		request.lost = i >= len(claimed)
		if !request.lost {
			request.execution = claimed[i]
		}
	}
	if len(claimed) < len(picked) {
		// Another process is claiming the same candidates, so skip a random number of them. The
		// next scan starts at the oldest again.
		q.take(int(lifecycle.Hash(e.Host.NewID()) % uint32(len(q.candidates)/2+1)))
		q.contended = true
	}
	return err
}

func (e *Executor) scanCandidates(topic *subscription.Topic, q *claimQueue, batch int) error {
	size := batch
	if q.contended { // buffer enough to skip past other processes
		size, q.contended = e.Workers, false
	}
	// A worker without a candidate concludes that nothing is due, so the page covers the batch.
	limit := max(batch, e.Sizes.Of(sizes.CandidatePage, min(candidateBatches*size, maxCandidates)))
	reply, err := e.Run(e.Context, e.Commands.Candidates(topic.Name, limit, e.hasSuspect))
	e.Sizes.CrossedIf(sizes.CandidatePage, len(reply.Documents) == limit)
	// A concurrent scan may have refilled the buffer, and this result may include attempts claimed
	// since.
	if err == nil && len(q.candidates) < batch {
		q.candidates, q.expires = lifecycle.DecodeAttempts(reply.Documents), e.Now()+protocol.CandidateLifetime
	}
	return err
}

// leaseAll leases those of the attempts that are still claimable, and reads their events.
func (e *Executor) leaseAll(topic *subscription.Topic, owner string, attempts []lifecycle.Attempt) ([]*execution, error) {
	token, deadline := e.Host.NewID(), lease.Deadline(e.Now(), e.LockTimeout)
	claim := e.Commands.ClaimBatch(attempts, lifecycle.Claim{Owner: owner, Token: token, NoSuspect: e.hasSuspect})
	reply, err := e.Run(e.Context, e.beforeDeadline(claim, deadline))
	if err != nil {
		e.releaseBatch(topic, attempts, token, len(attempts))
		return nil, err
	}
	if reply.Matched == 0 {
		return nil, nil
	}
	var partial string // the token, if the read must also find which attempts were leased
	if int(reply.Matched) < len(attempts) {
		partial = token
	}
	read, err := e.Run(e.Context, e.beforeDeadline(e.Commands.ReadClaimed(attempts, partial, reply.Time), deadline))
	if err != nil {
		// Many large events may not fit into the client's timeout.
		e.stateOf(topic).claims.aloneUntil = e.Now() + e.LockTimeout
		e.releaseBatch(topic, attempts, token, int(reply.Matched))
		return nil, err
	}
	e.hints.CountClaim()
	found := lifecycle.DecodeJoined(read.Documents)
	var claimed []*execution
	for _, attempt := range attempts {
		isLeased := partial == "" || slices.ContainsFunc(found.Attempts, func(a lifecycle.Attempt) bool {
			return a.ID == attempt.ID && a.LockToken == token
		})
		// A scan is not a snapshot. It returns an attempt twice if that moves in the index.
		isRepeated := slices.ContainsFunc(claimed, func(x *execution) bool { return x.attempt.ID == attempt.ID })
		if isLeased && !isRepeated {
			x := e.newExecution(topic, owner, nil)
			x.attempt, x.token, x.deadline, x.signal = attempt, token, deadline, e.Host.NewSignal()
			x.attach(found)
			claimed = append(claimed, x)
		}
	}
	return claimed, nil
}

// releaseBatch releases a batch in which at most outstanding attempts are leased. The server may be
// in the middle of the claim, so it retries until all are released or the claim can no longer
// arrive.
func (e *Executor) releaseBatch(topic *subscription.Topic, attempts []lifecycle.Attempt, token string, outstanding int) {
	release := func(ctx context.Context) (all bool, err error) {
		reply, err := e.Run(ctx, e.Commands.ReleaseBatch(attempts, token))
		if err == nil {
			outstanding -= int(reply.Matched)
		}
		return outstanding <= 0, err
	}
	all, err := release(e.Context)
	if !all {
		e.leases.RetryRelease(topic, release)
	}
	e.Report(err)
}
