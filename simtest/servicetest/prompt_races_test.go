//go:build fencepost_integration

package servicetest_test

// Races that come right after the step before them.

import (
	"cmp"
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// versionedPair sets one half of a pair with optimistic locking. The faulty twin's version is the
// time in whole seconds, which a write in the second of the last one leaves as it was.
func versionedPair(fixed bool) opener {
	const swap = `if redis.call('hget', KEYS[1], 'version') ~= ARGV[1] then return 0 end
		redis.call('hset', KEYS[1], 'version', ARGV[2], 'a', ARGV[3], 'b', ARGV[4]) return 1`
	open := onRedisFlow(func(db *redis.Client, step string) error {
		if step == "create" {
			return do(db, "eval", `redis.call('hsetnx', KEYS[1], 'version', ARGV[1]) return 1`, 1, "pair", time.Now().Unix()).Err()
		}
		for {
			pair, err := db.HGetAll(context.Background(), "pair").Result()
			if err != nil || len(pair) == 0 {
				return cmp.Or(err, errRefused)
			}
			pair[step] = "on"
			next := time.Now().Unix()
			if version, _ := strconv.ParseInt(pair["version"], 10, 64); fixed {
				next = max(next, version+1)
			}
			if isDone, err := do(db, "eval", swap, 1, "pair", pair["version"], next, pair["a"], pair["b"]).Bool(); isDone || err != nil {
				return err
			}
		}
	}, "/create", "/a", "/b")
	return changed(open, func(s *servicetest.Service) { s.Ignore = []string{"redis:pair.version"} })
}

func TestVersionInWholeSecondsLosesAnUpdate(t *testing.T) {
	options := likely(faults.Stall)
	found := wantFirst(t, options, versionedPair(false), "POST /a races with POST /b on redis:pair", "wrong without a fault")
	mustContain(t, found.Story(), "The race came right after POST /create")
	wantNoFinding(t, versionedPair(true))

	replay := simtest.Options{Plan: found.FullPlan}
	if report, err := servicetest.Explore(replay, versionedPair(false)); err != nil || len(report.Failures) == 0 {
		t.Errorf("got no failure and the error %v, want the plan to fail again:\n%s", err, found.FullPlan)
	}
}
