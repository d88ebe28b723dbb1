//go:build fencepost_integration

package queuetest_test

// A job queue on Redis that keeps every claim, unless one of its bugs is selected.

import (
	"context"
	"crypto/rand"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/queuetest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

type bug string

const (
	none                bug = ""
	marksFirst          bug = "marks the id before it adds the job"
	acknowledgesFirst   bug = "acknowledges before the handler"
	dropsAtShutdown     bug = "drops the job at shutdown"
	retriesInTwoSteps   bug = "removes the job before it adds the retry"
	slowAfterError      bug = "parks a failed job for ten minutes before it sets the delay"
	keepsItsGate        bug = "never frees the gate of a dead worker"
	ignoresLostLease    bug = "ignores a lost lease"
	unfencedError       bug = "takes an error without its token"
	unfencedSuccess     bug = "takes a success without its token"
	addsRetryFirst      bug = "adds the retry before it removes the job"
	forgetsAttempts     bug = "forgets the attempts of a job whose lease has expired"
	neverRetries        bug = "takes an error for a success, but redelivers after a lost lease"
	needsItsWakeUp      bug = "polls only every five minutes"
	renewerDies         bug = "renews no lease after an acknowledgement has failed"
	cancelsFirstJob     bug = "cancels its first job instead of the one whose lease is lost"
	changesTheID        bug = "changes the id"
	neverStartsAWorker  bug = "never works"
	panicsAtLostRequest bug = "panics if its acknowledgement fails"
)

// An entry of "due" is a job's id, with a + for each copy. Its score is the second from which it
// may be claimed. A lease lasts 6 s.
const (
	claim = `local now = redis.call('time')[1]
local entry = redis.call('zrangebyscore', 'due', 0, now, 'limit', 0, 1)[1]
if not entry then return false end
local id = string.gsub(entry, '+', '')
if ARGV[3] == '1' and redis.call('hexists', 'owner', entry) == 1 then redis.call('hdel', 'tries', id) end
if redis.call('hincrby', 'tries', id, 1) > tonumber(ARGV[2]) then redis.call('zrem', 'due', entry) return false end
redis.call('zadd', 'due', now + 6, entry) redis.call('hset', 'owner', entry, ARGV[1]) return entry`
	fenced  = `if ARGV[1] ~= '' and redis.call('hget', 'owner', ARGV[2]) ~= ARGV[1] then return false end `
	renew   = fenced + `return redis.call('zadd', 'due', 'xx', redis.call('time')[1] + 6, ARGV[2])`
	succeed = fenced + `return redis.call('zrem', 'due', ARGV[2])`
	retry   = fenced + `redis.call('hdel', 'owner', ARGV[2]) return redis.call('zadd', 'due', 'xx', redis.call('time')[1] + 1, ARGV[2])`
	addCopy = fenced + `return redis.call('zadd', 'due', redis.call('time')[1] + 1, ARGV[2] .. '+')`
)

var toyClaims = queuetest.Claims{
	Delivery: queuetest.AtLeastOnce, Recovery: 9 * time.Second, MaxAttempts: 4,
	NoOverlap: true, Fencing: true, OneNextAttempt: true,
}

type toy struct {
	addr     string
	bug      bug
	attempts int
	// broken and cancel belong to one worker.
	broken *bool
	cancel *context.CancelFunc
}

func openToy(b bug, attempts int) func(*simtest.World) queuetest.Queue {
	return func(w *simtest.World) queuetest.Queue {
		q := toy{simredis.New(w, simredis.Options{}).Addr(), b, attempts, nil, nil}
		return queuetest.Queue{Enqueue: q.enqueue, Work: q.work}
	}
}

func (q toy) client() *redis.Client {
	return redis.NewClient(&redis.Options{Addr: q.addr, MaxRetries: -1, ReadTimeout: time.Second, DisableIdentity: true})
}

func (q toy) enqueue(ctx context.Context, _ *simtest.Process, id string) error {
	db := q.client()
	defer db.Close()
	switch q.bug {
	case marksFirst:
		if fresh, err := db.SetNX(ctx, "seen:"+id, 1, 0).Result(); !fresh {
			return err
		}
	case changesTheID:
		id = `"` + id + `"`
	case needsItsWakeUp:
		_, err := db.TxPipelined(ctx, func(tx redis.Pipeliner) error {
			tx.ZAddNX(ctx, "due", redis.Z{Member: id})
			tx.Publish(ctx, "wake", id)
			return nil
		})
		return err
	}
	return db.ZAddNX(ctx, "due", redis.Z{Member: id}).Err()
}

func (q toy) work(stop context.Context, _ *simtest.Process, handle queuetest.Handler) error {
	db, ctx := q.client(), context.Background()
	q.broken = new(bool)
	q.cancel = new(context.CancelFunc)
	if q.bug == neverStartsAWorker {
		<-stop.Done()
	}
	var wake <-chan *redis.Message
	if q.bug == needsItsWakeUp {
		wake = db.Subscribe(ctx, "wake").Channel()
	}
	for idle := false; stop.Err() == nil; time.Sleep(2 * time.Second) {
		if wake != nil && idle {
			select {
			case <-wake:
			case <-stop.Done():
			case <-time.After(5 * time.Minute):
			}
		}
		if q.bug == keepsItsGate && db.Exists(ctx, "gate").Val() == 1 {
			continue
		}
		token := rand.Text()
		entry, err := db.Eval(ctx, claim, nil, token, q.attempts, q.bug == forgetsAttempts).Text()
		idle = err != nil
		if !idle {
			q.finish(stop, db, token, entry, q.run(stop, db, token, entry, handle))
		}
	}
	return nil
}

// run calls the handler, and cancels it if a renewal of the lease fails.
func (q toy) run(stop context.Context, db *redis.Client, token, entry string, handle queuetest.Handler) error {
	if q.bug == acknowledgesFirst {
		db.ZRem(stop, "due", entry)
	}
	job, cancel := context.WithCancel(stop)
	defer cancel()
	if *q.cancel == nil || q.bug != cancelsFirstJob {
		*q.cancel = cancel
	}
	lost := *q.cancel
	go func() {
		for time.Sleep(2 * time.Second); job.Err() == nil && !*q.broken; time.Sleep(2 * time.Second) {
			if db.Eval(job, renew, nil, token, entry).Err() != nil && q.bug != ignoresLostLease {
				lost()
			}
		}
	}()
	return handle(job, strings.TrimRight(entry, "+"))
}

func (q toy) finish(stop context.Context, db *redis.Client, token, entry string, result error) {
	ctx := context.Background()
	switch {
	case result == nil && q.bug == unfencedSuccess:
		db.ZRem(ctx, "due", entry)
	case result == nil && q.bug == keepsItsGate:
		db.Eval(ctx, fenced+`redis.call('set', 'gate', 1) return redis.call('zrem', 'due', ARGV[2])`, nil, token, entry)
		db.Del(ctx, "gate")
	case result == nil, q.bug == dropsAtShutdown && stop.Err() != nil:
		err := db.Eval(ctx, succeed, nil, token, entry).Err()
		if err != nil && q.bug == panicsAtLostRequest {
			panic(err)
		}
		*q.broken = *q.broken || (err != nil && q.bug == renewerDies)
	case q.bug == retriesInTwoSteps:
		if db.Eval(ctx, succeed, nil, token, entry).Err() == nil {
			db.ZAdd(ctx, "due", redis.Z{Member: entry})
		}
	case q.bug == acknowledgesFirst:
		db.ZAdd(ctx, "due", redis.Z{Member: entry})
	case q.bug == slowAfterError:
		db.Eval(ctx, fenced+`return redis.call('zadd', 'due', redis.call('time')[1] + 600, ARGV[2])`, nil, token, entry)
		db.Eval(ctx, retry, nil, token, entry)
	case q.bug == addsRetryFirst:
		if db.Eval(ctx, addCopy, nil, token, entry).Err() == nil {
			db.Eval(ctx, succeed, nil, token, entry)
		}
	case q.bug == unfencedError:
		db.Eval(ctx, retry, nil, "", entry)
	case q.bug == neverRetries:
		db.Eval(ctx, succeed, nil, token, entry)
	default:
		db.Eval(ctx, retry, nil, token, entry)
	}
}
