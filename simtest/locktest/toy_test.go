//go:build fencepost_integration

package locktest_test

// A lock on Redis that keeps every claim, unless one of its bugs is selected.

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/locktest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

type bug string

const (
	none            bug = ""
	releasesAnyLock bug = "releases without its token"
	waitsForRenewal bug = "cancels only when a renewal is refused"
	countsAtRelease bug = "stores its token only when it releases"
	expiresLater    bug = "sets the expiry in a second command"
	checksFirst     bug = "looks whether the lock is free, and then takes it"
	onlyFastPath    bug = "cancels only a holder that has not had to wait"
	noLock          bug = "does not lock"
)

const lease = 6 * time.Second

// The key "lock" has the holder's token. ARGV[1] is the lease in seconds for acquire, and else the
// token.
const (
	acquire = `if redis.call('exists', 'lock') == 1 then return false end
local token = redis.call('incrby', 'tokens', ARGV[2]) + 1
redis.call('set', 'lock', token)
if ARGV[1] ~= '0' then redis.call('expire', 'lock', ARGV[1]) end
return token`
	fenced  = `if redis.call('get', 'lock') ~= ARGV[1] then return false end `
	renew   = fenced + `return redis.call('expire', 'lock', 6)`
	release = fenced + `redis.call('set', 'tokens', ARGV[1]) return redis.call('del', 'lock')`
)

var toyClaims = locktest.Claims{Recovery: 10 * time.Second, Cancels: true, RisingTokens: true}

type toy struct {
	addr string
	bug  bug
}

func openToy(b bug) func(*simtest.World) locktest.Lock {
	return func(w *simtest.World) locktest.Lock {
		return locktest.Lock{Hold: toy{simredis.New(w, simredis.Options{}).Addr(), b}.hold}
	}
}

func (l toy) client() *redis.Client {
	return redis.NewClient(&redis.Options{Addr: l.addr, MaxRetries: -1, ReadTimeout: time.Second, DisableIdentity: true})
}

func (l toy) hold(ctx context.Context, _ *simtest.Process, work locktest.Work) error {
	db := l.client()
	defer db.Close()
	if l.bug == noLock {
		work(ctx, db.Incr(ctx, "tokens").Val())
		return nil
	}
	began := time.Now()
	token, asked, err := l.acquire(ctx, db)
	if err != nil {
		return err
	}
	held, cancel := context.WithCancel(ctx)
	defer cancel()
	// The lease is counted from the request, on the monotonic clock.
	expiry := time.AfterFunc(lease-time.Second-time.Since(asked), cancel)
	if time.Since(asked) >= lease-time.Second {
		cancel()
	}
	go func() {
		for time.Sleep(2 * time.Second); held.Err() == nil; time.Sleep(2 * time.Second) {
			asked := time.Now()
			switch err := db.Eval(held, renew, nil, token).Err(); {
			case err == redis.Nil:
				cancel()
			case err == nil:
				expiry.Reset(lease - time.Second - time.Since(asked))
			case l.bug == waitsForRenewal:
				expiry.Stop()
			}
		}
	}()
	if l.bug == onlyFastPath && asked.After(began.Add(time.Second/2)) {
		work(ctx, token)
	} else {
		work(held, token)
	}
	cancel()
	if l.bug == releasesAnyLock {
		return db.Del(context.Background(), "lock").Err()
	}
	return db.Eval(context.Background(), release, nil, token).Err()
}

func (l toy) acquire(ctx context.Context, db *redis.Client) (token int64, asked time.Time, err error) {
	seconds, step := int(lease.Seconds()), 1
	switch l.bug {
	case expiresLater:
		seconds = 0
	case countsAtRelease:
		step = 0
	}
	for {
		asked = time.Now()
		if l.bug == checksFirst && db.Exists(ctx, "lock").Val() == 0 {
			token = db.Incr(ctx, "tokens").Val()
			return token, asked, db.Set(ctx, "lock", token, lease).Err()
		}
		token, err = db.Eval(ctx, acquire, nil, seconds, step).Int64()
		if err == nil && l.bug == expiresLater {
			err = db.Eval(ctx, renew, nil, token).Err()
		}
		if err != redis.Nil {
			return token, asked, err
		}
		time.Sleep(time.Second)
	}
}
