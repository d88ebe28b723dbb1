//go:build fencepost_integration

package locktest_test

// A lock that clients take over themselves once its expiry has passed.

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/locktest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

const evictsAnyHolder bug = "deletes an expired lock without its token"

// tryOrFindExpired returns "" if it has got the lock, "busy", or the token of an expired holder.
const tryOrFindExpired = `local now = tonumber(redis.call('time')[1])
local holder = redis.call('get', 'lock')
if holder then return tonumber(redis.call('get', 'expiry')) < now and holder or 'busy' end
redis.call('set', 'lock', ARGV[1]) redis.call('set', 'expiry', now + 6)
return ''`

func openExpiring(b bug) func(*simtest.World) locktest.Lock {
	return func(w *simtest.World) locktest.Lock {
		options := redis.Options{Addr: simredis.New(w, simredis.Options{}).Addr(), MaxRetries: -1, ReadTimeout: -1, DisableIdentity: true}
		return locktest.Lock{Hold: func(ctx context.Context, _ *simtest.Process, work locktest.Work) error {
			db := redis.NewClient(new(options))
			defer db.Close()
			const release = fenced + `return redis.call('del', 'lock')`
			for ctx.Err() == nil {
				token := rand.Text()
				switch holder, err := db.Eval(ctx, tryOrFindExpired, nil, token).Text(); {
				case err != nil, holder == "busy":
					pause(ctx, 300*time.Millisecond)
				case holder == "":
					work(ctx, 0)
					db.Eval(context.Background(), release, nil, token) // or else it expires
					return nil
				case b == evictsAnyHolder:
					db.Del(ctx, "lock")
				default:
					db.Eval(ctx, release, nil, holder)
				}
			}
			return nil
		}}
	}
}

func TestRowOfRecoveryFindsATakeoverThatIsNotAtomic(t *testing.T) {
	claims := locktest.Claims{Recovery: 10 * time.Second, LongestHold: 4 * time.Second}
	options := tableOnly
	options.Without = []faults.Kind{faults.SetClock}
	for b, want := range map[bug]string{none: "ok", evictsAnyHolder: "OVERLAP"} {
		report, err := locktest.Explore(options, claims, openExpiring(b))
		if err != nil {
			t.Fatal(err)
		}
		label := report.CrashTable.Cell("during recovery", "stalled call").Label()
		if !strings.HasPrefix(label, want) || (len(report.Failures) == 0) != (b == none) {
			t.Errorf("%q: %s, with the %s", b, report.Status, report.CrashTable)
		}
	}
}

// openBrief renews a lease of 300 ms. It counts each takeover before it begins to work.
func openBrief(w *simtest.World) locktest.Lock {
	const (
		take = `local time = redis.call('time')
local now, expiry = time[1] * 1000 + time[2] / 1000, tonumber(redis.call('get', 'expiry') or 0)
local holder = redis.call('get', 'lock')
if holder and holder ~= ARGV[1] and now <= expiry then return 'busy' end
redis.call('set', 'lock', ARGV[1]) redis.call('set', 'expiry', now + 300)
return holder and holder ~= ARGV[1] and 'taken over' or ''`
		release = fenced + `return redis.call('del', 'lock')`
	)
	options := redis.Options{Addr: simredis.New(w, simredis.Options{}).Addr(), MaxRetries: -1, ReadTimeout: -1, DisableIdentity: true}
	return locktest.Lock{Hold: func(ctx context.Context, _ *simtest.Process, work locktest.Work) error {
		db := redis.NewClient(new(options))
		defer db.Close()
		token := rand.Text()
		state, err := db.Eval(ctx, take, nil, token).Text()
		for err == nil && state == "busy" && pause(ctx, 110*time.Millisecond) {
			state, err = db.Eval(ctx, take, nil, token).Text()
		}
		if err != nil || state == "busy" {
			return err
		}
		if state == "taken over" {
			db.Incr(ctx, "takeovers")
		}
		held, cancel := context.WithCancel(ctx)
		defer cancel()
		go func() {
			for pause(held, 100*time.Millisecond) {
				db.Eval(held, fenced+take, nil, token)
			}
		}()
		work(held, 0)
		db.Eval(context.Background(), release, nil, token)
		return nil
	}}
}

func TestBriefDelayMayOutlastAShortLease(t *testing.T) {
	options := tableOnly
	for _, entry := range slices.Concat(faults.Catalogue, faults.UserCode) {
		if entry.Kind != faults.Crash && entry.Kind != faults.Stall {
			options.Without = append(options.Without, entry.Kind)
		}
	}
	report, err := locktest.Explore(options, locktest.Claims{Recovery: 4 * time.Second}, openBrief)
	if err != nil || report.CrashTable == nil {
		t.Fatal(err, report)
	}
	if label := report.CrashTable.Cell("during recovery", "stalled call").Label(); !strings.HasPrefix(label, "stale") {
		t.Errorf("want stale in the %s", report.CrashTable)
	}
}
