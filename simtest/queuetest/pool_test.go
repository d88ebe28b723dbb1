//go:build fencepost_integration

package queuetest_test

// A job queue on Redis whose workers run several jobs at once. It keeps every claim for production,
// unless one of its bugs is selected. Its designs are correct too.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/queuetest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

const (
	reapsOneOfMany    bug = "requeues only one job of a dead worker"
	reapsFirstPage    bug = "looks only at the two oldest claims"
	fetcherDies       bug = "stops fetching after an error"
	reaperDies        bug = "stops its housekeeping after an error"
	waitsForEver      bug = "has no timeout for a fetch"
	cancelsAtOnce     bug = "cancels its handlers at SIGTERM"
	recordsNoneAtStop bug = "records no result after SIGTERM"
	shutdownHangs     bug = "waits for a handler that SIGTERM has not ended"
	startTakesAll     bug = "requeues all running jobs when a worker starts"
	startIgnoresError bug = "never fetches if its registration has failed"
	panicLeaksSlot    bug = "keeps the slot of a handler that has panicked"
	hasNoLimit        bug = "runs any number of jobs"
	dropsDelayed      bug = "drops a job that waits for over 5 s"
	runsDelayedEarly  bug = "runs a delayed job as soon as it is near"
	renewalDrifts     bug = "renews a lease by a period, but waits for that period after each reply"

	standsBy   bug = "lets only the leader fetch"
	batches    bug = "fetches again only when all its handlers have ended"
	prefetches bug = "holds one job more than it runs"
)

const (
	poolSlots  = 3
	poolLease  = 6 * time.Second
	poolPeriod = 2 * time.Second // of renewals and of the housekeeping
	poolDrain  = 20 * time.Second
)

var poolClaims = queuetest.Claims{
	Delivery: queuetest.AtLeastOnce, Recovery: 12 * time.Second, Fencing: true, OneNextAttempt: true,
	Slots: poolSlots, Drain: poolDrain, SurvivesPanics: true, Delays: true, KeepsJobs: true, CallTimeout: 5 * time.Second,
}

// A job is in one of the sorted sets "later", "due" and "leases". One with a lease also has its
// claim in "owners", as worker/number, and its age in "claims".
const poolPrelude = `local time = redis.call('time')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local function release(id)
	redis.call('zrem', 'leases', id) redis.call('zrem', 'claims', id) redis.call('hdel', 'owners', id)
end
`

var (
	poolEnqueue = redis.NewScript(poolPrelude + `
if redis.call('sadd', 'known', ARGV[1]) == 1 then redis.call('zadd', ARGV[2] == '0' and 'due' or 'later', now + ARGV[2], ARGV[1]) end
return 1`)
	poolClaim = redis.NewScript(poolPrelude + `
local id = redis.call('zrangebyscore', 'due', 0, now, 'limit', 0, 1)[1]
if not id then return '' end
redis.call('zrem', 'due', id) redis.call('zadd', 'claims', now, id)
redis.call('zadd', 'leases', now + ARGV[2], id) redis.call('hset', 'owners', id, ARGV[1])
return id`)
	poolRenew = redis.NewScript(poolPrelude + `
if redis.call('hget', 'owners', ARGV[1]) ~= ARGV[2] then return 0 end
redis.call('zadd', 'leases', now + ARGV[3], ARGV[1])
return 1`)
	poolFinish = redis.NewScript(poolPrelude + `
if redis.call('hget', 'owners', ARGV[1]) ~= ARGV[2] then return 0 end
release(ARGV[1])
if ARGV[3] == '1' then redis.call('zadd', 'later', now + 1000, ARGV[1]) end
return 1`)
	// poolTidy moves the jobs that are nearly due, and requeues those whose lease has expired.
	poolTidy = redis.NewScript(poolPrelude + `
local drops, early, page, onlyOne, all = ARGV[1] == '1', ARGV[2] == '1', ARGV[3], ARGV[4] == '1', ARGV[5] == '1'
for _, id in ipairs(redis.call('zrangebyscore', 'later', 0, now + (drops and 60000 or 5000))) do
	local due = tonumber(redis.call('zscore', 'later', id))
	if due <= now + 5000 then redis.call('zadd', 'due', early and now or due, id) end
	redis.call('zrem', 'later', id)
end
local reaped = {}
for _, id in ipairs(redis.call('zrange', 'claims', 0, page)) do
	if all or tonumber(redis.call('zscore', 'leases', id)) <= now then
		local worker = string.match(redis.call('hget', 'owners', id), '^[^/]*')
		release(id)
		if not (onlyOne and reaped[worker]) then redis.call('zadd', 'due', now, id) end
		reaped[worker] = true
	end
end
return 1`)
	poolLead = redis.NewScript(`
if (redis.call('get', 'leader') or ARGV[1]) ~= ARGV[1] then return 0 end
redis.call('set', 'leader', ARGV[1], 'px', 4000)
return 1`)
)

func openPool(b bug) func(*simtest.World) queuetest.Queue {
	return func(w *simtest.World) queuetest.Queue {
		options := redis.Options{Addr: simredis.New(w, simredis.Options{}).Addr(), MaxRetries: -1, ReadTimeout: 3 * time.Second, DisableIdentity: true}
		enqueue := func(ctx context.Context, _ *simtest.Process, id string, delay time.Duration) error {
			db := redis.NewClient(new(options))
			defer db.Close()
			return poolEnqueue.Eval(ctx, db, nil, id, delay.Milliseconds()).Err()
		}
		return queuetest.Queue{
			Enqueue:      func(ctx context.Context, p *simtest.Process, id string) error { return enqueue(ctx, p, id, 0) },
			EnqueueAfter: enqueue,
			Work: func(ctx context.Context, _ *simtest.Process, handle queuetest.Handler) error {
				own := options
				if b == waitsForEver {
					own.ReadTimeout = -1
				}
				worker := &poolWorker{db: redis.NewClient(&own), bug: b, name: rand.Text(), handle: handle}
				return worker.work(ctx)
			},
		}
	}
}

// withoutDelays adapts the pool for claims that lack Delays.
func withoutDelays(open func(*simtest.World) queuetest.Queue) func(*simtest.World) queuetest.Queue {
	return func(w *simtest.World) queuetest.Queue {
		queue := open(w)
		queue.EnqueueAfter = nil
		return queue
	}
}

type poolWorker struct {
	db      *redis.Client
	bug     bug
	name    string
	handle  queuetest.Handler
	running sync.WaitGroup
	// held has an entry for each claimed job, and slots for each running handler.
	held, slots chan struct{}
}

func (w *poolWorker) eval(script *redis.Script, args ...any) *redis.Cmd {
	return script.Eval(context.Background(), w.db, nil, args...)
}

func pause(ctx context.Context, d time.Duration) (completed bool) {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

func (w *poolWorker) work(stop context.Context) error {
	if err := w.db.SAdd(stop, "workers", w.name).Err(); err != nil {
		if w.bug == startIgnoresError {
			<-stop.Done()
		}
		return err
	}
	if w.bug == startTakesAll {
		_ = w.tidy(true) // the next one is due soon
	}
	go func() {
		for pause(stop, poolPeriod) {
			if w.tidy(false) != nil && w.bug == reaperDies {
				return
			}
		}
	}()
	jobs, abandon := context.WithCancel(context.Background())
	defer abandon()
	w.fetch(stop, jobs)
	if w.bug == cancelsAtOnce {
		abandon()
	}
	defer time.AfterFunc(poolDrain, abandon).Stop()
	w.running.Wait()
	return nil
}

func (w *poolWorker) tidy(all bool) error {
	page := -1
	if w.bug == reapsFirstPage {
		page = 1
	}
	return w.eval(poolTidy, w.bug == dropsDelayed, w.bug == runsDelayedEarly, page, w.bug == reapsOneOfMany, all).Err()
}

func (w *poolWorker) fetch(stop, jobs context.Context) {
	slots, held := poolSlots, poolSlots
	switch w.bug {
	case hasNoLimit:
		slots = 100
		held = 100
	case prefetches:
		held++
	}
	w.slots = make(chan struct{}, slots)
	w.held = make(chan struct{}, held)
	for number := 0; stop.Err() == nil; number++ {
		select {
		case w.held <- struct{}{}:
		case <-stop.Done():
			return
		}
		owner := fmt.Sprint(w.name, "/", number)
		id, err := w.claim(owner)
		if err != nil && w.bug == fetcherDies {
			<-stop.Done()
		}
		if id != "" {
			w.running.Go(func() { w.run(stop, jobs, id, owner) })
		} else {
			<-w.held
			pause(stop, time.Second)
		}
		if w.bug == batches && (id == "" || len(w.held) == poolSlots) {
			w.running.Wait()
		}
	}
}

func (w *poolWorker) claim(owner string) (string, error) {
	if w.bug == standsBy {
		if leads, err := w.eval(poolLead, w.name).Bool(); !leads {
			return "", err
		}
	}
	return w.eval(poolClaim, owner, poolLease.Milliseconds()).Text()
}

var errPanicked = errors.New("the handler has panicked")

func (w *poolWorker) run(stop, jobs context.Context, id, owner string) {
	ctx, cancel := context.WithCancel(jobs)
	go w.renew(ctx, cancel, id, owner)
	w.slots <- struct{}{}
	err := w.call(ctx, id)
	cancel()
	if w.bug == shutdownHangs && stop.Err() != nil {
		w.running.Add(1)
	}
	if w.bug != recordsNoneAtStop || stop.Err() == nil {
		w.eval(poolFinish, id, owner, err != nil) // or else the lease expires
	}
	if w.bug != panicLeaksSlot || err != errPanicked {
		<-w.slots
		<-w.held
	}
}

func (w *poolWorker) call(ctx context.Context, id string) (err error) {
	defer func() {
		if recover() != nil {
			err = errPanicked
		}
	}()
	return w.handle(ctx, id)
}

func (w *poolWorker) renew(ctx context.Context, cancel func(), id, owner string) {
	for deadline := time.Now().Add(poolLease); pause(ctx, poolPeriod); {
		deadline = deadline.Add(poolPeriod)
		if w.bug != renewalDrifts {
			deadline = time.Now().Add(poolLease)
		}
		if held, err := w.eval(poolRenew, id, owner, time.Until(deadline).Milliseconds()).Bool(); err == nil && !held {
			cancel()
		}
	}
}
