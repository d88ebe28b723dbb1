//go:build fencepost_integration

package replay

// A job queue on Redis with a choice of bugs. Release 8bad2db9 kept a plan for each: do not edit
// or rename this file.

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/queuetest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

type queueBug string

const (
	marksFirst          queueBug = "marks the id before it adds the job"
	acknowledgesFirst   queueBug = "acknowledges before the handler"
	dropsAtShutdown     queueBug = "drops the job at shutdown"
	retriesInTwoSteps   queueBug = "removes the job before it adds the retry"
	slowAfterError      queueBug = "parks a failed job for ten minutes before it sets the delay"
	keepsItsGate        queueBug = "never frees the gate of a dead worker"
	ignoresLostLease    queueBug = "ignores a lost lease"
	unfencedError       queueBug = "takes an error without its token"
	unfencedSuccess     queueBug = "takes a success without its token"
	addsRetryFirst      queueBug = "adds the retry before it removes the job"
	forgetsAttempts     queueBug = "forgets the attempts of a job whose lease has expired"
	neverRetries        queueBug = "takes an error for a success, but redelivers after a lost lease"
	needsItsWakeUp      queueBug = "polls only every five minutes"
	changesTheID        queueBug = "changes the id"
	neverStartsAWorker  queueBug = "never works"
	panicsAtLostRequest queueBug = "panics if its acknowledgement fails"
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

var queueClaims = queuetest.Claims{
	Delivery: queuetest.AtLeastOnce, Recovery: 9 * time.Second, MaxAttempts: 4,
	NoOverlap: true, Fencing: true, OneNextAttempt: true,
}

type toyQueue struct {
	addr     string
	bug      queueBug
	attempts int
}

func openQueue(b queueBug, attempts int) func(*simtest.World) queuetest.Queue {
	return func(w *simtest.World) queuetest.Queue {
		q := toyQueue{simredis.New(w, simredis.Options{}).Addr(), b, attempts}
		return queuetest.Queue{Enqueue: q.enqueue, Work: q.work}
	}
}

func (q toyQueue) client() *redis.Client {
	return redis.NewClient(&redis.Options{Addr: q.addr, MaxRetries: -1, ReadTimeout: time.Second, DisableIndentity: true})
}

func (q toyQueue) enqueue(ctx context.Context, _ *simtest.Process, id string) error {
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

func (q toyQueue) work(stop context.Context, _ *simtest.Process, handle queuetest.Handler) error {
	db, ctx := q.client(), context.Background()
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
func (q toyQueue) run(stop context.Context, db *redis.Client, token, entry string, handle queuetest.Handler) error {
	if q.bug == acknowledgesFirst {
		db.ZRem(stop, "due", entry)
	}
	job, cancel := context.WithCancel(stop)
	defer cancel()
	go func() {
		for time.Sleep(2 * time.Second); job.Err() == nil; time.Sleep(2 * time.Second) {
			if db.Eval(job, renew, nil, token, entry).Err() != nil && q.bug != ignoresLostLease {
				cancel()
			}
		}
	}()
	return handle(job, entry[:min(len(entry), len("job-1"))])
}

func (q toyQueue) finish(stop context.Context, db *redis.Client, token, entry string, result error) {
	ctx := context.Background()
	switch {
	case result == nil && q.bug == unfencedSuccess:
		db.ZRem(ctx, "due", entry)
	case result == nil && q.bug == keepsItsGate:
		db.Eval(ctx, fenced+`redis.call('set', 'gate', 1) return redis.call('zrem', 'due', ARGV[2])`, nil, token, entry)
		db.Del(ctx, "gate")
	case result == nil, q.bug == dropsAtShutdown && stop.Err() != nil:
		if err := db.Eval(ctx, succeed, nil, token, entry).Err(); err != nil && q.bug == panicsAtLostRequest {
			panic(err)
		}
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

// list is a queue that pops each job once. Its zero value is correct.
type list struct {
	// stopsAll makes all workers give up for good once one of them has had an error.
	stopsAll bool
	// timeout, if set, ends each handler's context.
	timeout time.Duration
}

var listClaims = queuetest.Claims{Delivery: queuetest.AtMostOnce, Recovery: 5 * time.Second}

func (q list) open(w *simtest.World) queuetest.Queue {
	addr := simredis.New(w, simredis.Options{}).Addr()
	client := func() *redis.Client {
		return redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1, ReadTimeout: time.Second, DisableIndentity: true})
	}
	return queuetest.Queue{
		Enqueue: func(ctx context.Context, _ *simtest.Process, id string) error {
			db := client()
			defer db.Close()
			return db.RPush(ctx, "jobs", id).Err()
		},
		Work: func(ctx context.Context, _ *simtest.Process, handle queuetest.Handler) error {
			for db := client(); ctx.Err() == nil; time.Sleep(300 * time.Millisecond) {
				if q.stopsAll && db.Exists(ctx, "stopped").Val() == 1 {
					continue
				}
				id, err := db.LPop(ctx, "jobs").Result()
				if err != nil && err != redis.Nil {
					db.Set(ctx, "stopped", 1, 0)
				}
				if err == nil {
					q.run(ctx, id, handle)
				}
			}
			return nil
		},
	}
}

func (q list) run(ctx context.Context, id string, handle queuetest.Handler) {
	if q.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, q.timeout)
		defer cancel()
	}
	_ = handle(ctx, id) // there is no retry
}
