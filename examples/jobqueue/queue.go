// Package jobqueue is a job queue on Redis with one bug. Its test prints the crash table that shows
// it.
package jobqueue

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"
)

// claim moves a job from the list "ready" to the set "running", with a lease of 10 s. It first
// takes back the jobs whose leases have expired.
const claim = `local now = redis.call('time')[1]
for _, id in ipairs(redis.call('zrangebyscore', 'running', 0, now)) do
	redis.call('zrem', 'running', id)
	redis.call('rpush', 'ready', id)
end
local id = redis.call('lpop', 'ready')
if id then redis.call('zadd', 'running', now + 10, id) end
return id`

const pollInterval = 4 * time.Second

// Queue runs each job at least once, if a job takes less than its lease.
type Queue struct {
	Redis *redis.Client
	// Bug selects the retry that loses jobs.
	Bug bool
}

// Enqueue adds a job.
func (q Queue) Enqueue(ctx context.Context, id string) error {
	return q.Redis.RPush(ctx, "ready", id).Err()
}

// Work runs jobs until ctx ends. It ignores the errors of Redis, since an expired lease repairs
// them.
func (q Queue) Work(ctx context.Context, handle func(ctx context.Context, id string) error) {
	for ctx.Err() == nil {
		id, err := q.Redis.Eval(ctx, claim, nil).Text()
		if err != nil {
			time.Sleep(pollInterval)
			continue
		}
		if handle(ctx, id) == nil {
			q.Redis.ZRem(ctx, "running", id)
		} else {
			q.retry(ctx, id)
		}
	}
}

func (q Queue) retry(ctx context.Context, id string) {
	if q.Bug {
		// Between these two commands, the job is nowhere.
		q.Redis.ZRem(ctx, "running", id)
		q.Redis.RPush(ctx, "ready", id)
		return
	}
	_, _ = q.Redis.TxPipelined(ctx, func(tx redis.Pipeliner) error {
		tx.ZRem(ctx, "running", id)
		tx.RPush(ctx, "ready", id)
		return nil
	})
}
