package main

// The queue and the data on Redis. A job is a hash, and a sorted set has its due date, which a
// claim moves to the end of the lease.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"
)

type redisStore struct {
	draw
	client *redis.Client
}

func openRedis(d draw) (*redisStore, error) {
	options, err := redis.ParseURL(os.Getenv("REDIS_URL"))
	if err != nil {
		return nil, err
	}
	return &redisStore{draw: d, client: redis.NewClient(options)}, nil
}

func after(span time.Duration) int64 { return time.Now().Add(span).UnixMilli() }

func (s *redisStore) publish(ctx context.Context, order int) error {
	key := fmt.Sprint("job:", order)
	if s.is("ids", "objects") {
		key = "job:0" + rand.Text()
	}
	_, err := s.client.TxPipelined(ctx, func(all redis.Pipeliner) error {
		all.HSetNX(ctx, "stats", "cents", 0)
		if s.is("stock", "published") {
			all.HSetNX(ctx, "stock", "reserved", 100)
		}
		all.HSet(ctx, key, "order", order, "state", "open")
		return all.ZAdd(ctx, "due", redis.Z{Member: key, Score: float64(after(0))}).Err()
	})
	return err
}

// claimScript takes the first job that is due, or the one that the worker has read before.
var claimScript = redis.NewScript(`
local now, expiry, token, count, chosen, isRacy, reserves, reservation = unpack(ARGV)
local key = chosen ~= '' and chosen or redis.call('ZRANGE', KEYS[1], 0, now, 'BYSCORE', 'LIMIT', 0, 1)[1]
local due = key and redis.call('ZSCORE', KEYS[1], key)
if isRacy == '0' and (not due or tonumber(due) > tonumber(now)) then return nil end
redis.call('ZADD', KEYS[1], expiry, key)
redis.call('HSET', key, 'holder', token)
if count == 'in-claim' then redis.call('HINCRBY', key, 'attempts', 1) end
if count == 'log' then redis.call('RPUSH', 'attempts', token) end
if reserves == '1' then redis.call('HINCRBY', 'stock', 'reserved', reservation) end
local order, attempts, failures = unpack(redis.call('HMGET', key, 'order', 'attempts', 'failures'))
return {key, order or '0', attempts or '0', failures or '0'}`)

func (s *redisStore) claim(ctx context.Context) (*job, error) {
	j, chosen, expiry := &job{token: rand.Text()}, "", after(s.span("lease"))
	if s.has("lease-never-ends") {
		expiry = after(1000 * 24 * time.Hour)
	}
	if s.is("claim", "read-first") {
		due, err := s.client.ZRangeArgs(ctx, redis.ZRangeArgs{Key: "due", Start: 0, Stop: after(0), ByScore: true, Count: 1}).Result()
		if err != nil {
			return nil, err
		}
		if len(due) == 0 {
			return nil, errNoJob
		}
		chosen = due[0]
	}
	claimed, err := claimScript.Run(ctx, s.client, []string{"due"},
		after(0), expiry, j.token, s.draw["count"], chosen, s.has("racy-claim"), s.has("counts-in-claim"), s.reservation()).StringSlice()
	if errors.Is(err, redis.Nil) {
		return nil, errNoJob
	}
	if err != nil {
		return nil, err
	}
	j.ID = claimed[0]
	for i, number := range []*int{&j.Order, &j.Attempts, &j.Failures} {
		*number, _ = strconv.Atoi(claimed[1+i]) // the script returns numbers
	}
	return j, nil
}

// change runs a script on a job that the worker holds. Its own arguments begin with ARGV[3], and
// the worker's signature follows them.
func (s *redisStore) change(ctx context.Context, j *job, script string, arguments ...any) error {
	const fence = `local key = KEYS[1]
if redis.call('HGET', key, 'state') ~= 'open' or (redis.call('HGET', key, 'holder') ~= ARGV[1] and ARGV[2] == '0') then return 0 end
`
	arguments = slices.Concat([]any{j.token, s.has("unfenced-end")}, arguments, []any{signature})
	isHeld, err := s.client.Eval(ctx, fence+script+" return 1", []string{j.ID.(string)}, arguments...).Bool()
	if err == nil && !isHeld {
		return errLostJob
	}
	return err
}

func (s *redisStore) renew(ctx context.Context, j *job) error {
	if s.has("lease-never-ends") {
		return nil
	}
	return s.change(ctx, j, `redis.call('ZADD', 'due', ARGV[3], key)`, after(s.span("lease")))
}

func (s *redisStore) retry(ctx context.Context, j *job, cause error) error {
	script := `redis.call('HDEL', key, 'holder') redis.call('HSET', key, 'error', ARGV[4]) redis.call('ZADD', 'due', ARGV[3], key)`
	if s.countsFailures() {
		script += ` redis.call('HINCRBY', key, 'failures', 1)`
	}
	return s.change(ctx, j, script, after(backoff), cause.Error())
}

const markScript = `redis.call('HDEL', key, 'holder') redis.call('HSET', key, 'state', ARGV[3]) redis.call('ZREM', 'due', key)`

func (s *redisStore) giveUp(ctx context.Context, j *job) error {
	return s.change(ctx, j, markScript, "dead")
}

func (s *redisStore) endScript() string {
	if s.is("end", "mark") && s.is("signs", "yes") {
		return markScript + ` redis.call('HSET', key, 'worker', ARGV[#ARGV])`
	}
	if s.is("end", "mark") {
		return markScript
	}
	return `redis.call('DEL', key) redis.call('ZREM', 'due', key)`
}

func (s *redisStore) end(ctx context.Context, j *job) error {
	return s.change(ctx, j, s.endScript(), "done")
}

func (s *redisStore) endInTransaction(ctx context.Context, j *job) error {
	err := s.change(ctx, j, s.endScript()+` redis.call('RPUSH', 'shop:ledger', ARGV[4])`, "done", j.Order)
	if errors.Is(err, errLostJob) && s.has("commits-unchecked") {
		return s.client.RPush(ctx, "shop:ledger", j.Order).Err()
	}
	return err
}

func (s *redisStore) reserve(ctx context.Context) error {
	return s.client.HIncrBy(ctx, "stock", "reserved", int64(s.reservation())).Err()
}

func (s *redisStore) meter(ctx context.Context, attempts int64) error {
	return s.client.IncrBy(ctx, "meters", attempts).Err()
}

func (s *redisStore) write(ctx context.Context, j *job) error {
	const guarded = `if redis.call('SADD', 'counted', ARGV[1]) == 1 then redis.call('HINCRBY', KEYS[1], 'cents', ARGV[2]) end return 1`
	switch {
	case s.has("inserts", "checks-first"):
		return s.client.RPush(ctx, "shop:ledger", j.Order).Err()
	case s.has("adds-to-total"):
		return s.client.HIncrBy(ctx, "stats", "cents", cents).Err()
	case s.is("write", "upsert") && s.is("daily", "yes"):
		return s.client.Eval(ctx, guarded, []string{"sales:" + time.Now().Format("060102")}, j.Order, cents).Err()
	case s.is("write", "upsert"):
		return s.client.SAdd(ctx, "counted", j.Order).Err()
	case s.is("write", "guarded-total"):
		return s.client.Eval(ctx, guarded, []string{"stats"}, j.Order, cents).Err()
	}
	return nil
}

func (s *redisStore) isDone(ctx context.Context, j *job) (bool, error) {
	const script = `return (redis.call('SISMEMBER', 'counted', ARGV[1]) == 1 or redis.call('LPOS', 'shop:ledger', ARGV[1])) and 1 or 0`
	return s.client.Eval(ctx, script, nil, j.Order).Bool()
}
