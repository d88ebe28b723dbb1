//go:build fencepost_integration

package servicetest_test

// What a race's held call does by itself is no race.

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// slowMarking counts its requests. /work marks a count that has taken long, and /start has work in
// the background, for which a race holds a call that long.
func slowMarking(isAtomic bool, paths ...string) opener {
	return sendingOnce(flowing{
		flow: posting(paths...),
		serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
			if path == "/start" {
				db.RPush(ctx, "jobs", "job")
				return "", db.Incr(ctx, "count").Err()
			}
			count, _ := db.Get(ctx, "count").Int()
			began := time.Now()
			if isAtomic {
				db.Incr(ctx, "count")
			} else {
				db.Set(ctx, "count", count+1, 0)
			}
			if took := time.Since(began); 2*time.Second < took && took < 5*time.Second {
				db.Set(ctx, "slow", "yes", 0)
			}
			return "", nil
		},
		every: time.Second,
		poll: func(ctx context.Context, db *redis.Client) {
			if db.LPop(ctx, "jobs").Err() == nil {
				time.Sleep(2 * time.Second)
				db.Set(ctx, "started", "yes", 0)
			}
		},
	})
}

// racing returns the findings whose example is a race.
func racing(t *testing.T, open opener) ([]simtest.CrashFinding, *simtest.CrashTable) {
	t.Helper()
	_, table := withoutFault(t, open)
	return slices.DeleteFunc(slices.Clone(table.Findings), func(f simtest.CrashFinding) bool { return f.Window != "in a race" }), table
}

func TestHoldOfAReorderedFlowIsNamedAndIsNoFinding(t *testing.T) {
	open := slowMarking(true, "/start", "/work")
	found, table := racing(t, open)
	if len(found) > 0 {
		t.Error(table)
	}
	mustContain(t, table.String(), "even if the rival waits: POST /start during POST /work (redis:slow")
	const plan = "scene step-1-overtakes-in-step-2\nstall process=api point=redis.incr position=before span=4s"
	if replay, err := servicetest.Explore(simtest.Options{Plan: plan}, open); err != nil || replay.Status != simtest.Passed {
		t.Error("a replay has another verdict:", replay, err)
	}
	control := strings.Replace(plan, "step-2", "step-2-apart", 1)
	mustContain(t, printed(t, simtest.Options{Plan: control}, open), "redis:slow")
}

func TestHoldHidesNoLostUpdate(t *testing.T) {
	found, table := racing(t, slowMarking(false, "/start", "/work"))
	if len(found) != 1 || found[0].Name != "POST /start races with POST /work on redis:count" {
		t.Fatal(table)
	}
	mustContain(t, found[0].Note, "held for seconds")
}

func TestHoldInTheOrderOfTheFlowIsASlowCall(t *testing.T) {
	open := slowMarking(true, "/work", "/start")
	found, table := racing(t, open)
	if len(found) != 1 || strings.Contains(found[0].Name, "/start") || !slices.Equal(found[0].Causes, []string{"slow call to redis"}) {
		t.Fatal(found, table)
	}
	// A line may name either cause.
	for _, cause := range []string{"slow call to redis", "no fault"} {
		line := strings.Replace(found[0].Ending, "slow call to redis", cause, 1)
		approved := changed(open, func(s *servicetest.Service) { s.Approved = []string{line} })
		if replay, err := servicetest.Explore(simtest.Options{Plan: found[0].FullPlan}, approved); err != nil || replay.Status != simtest.Passed {
			t.Error(line, replay, err)
		}
	}
}

// The client gives up on the first try of /name, whose write then comes after that of /mail.
func TestLateWriteOfASlowStepIsTheSameRace(t *testing.T) {
	open := flowing{flow: posting("/name", "/mail"), serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
		user := map[string]string{"name": "old", "mail": "old"}
		maps.Copy(user, db.HGetAll(ctx, "user").Val())
		user[path[1:]] = "new"
		return "", db.HSet(ctx, "user", "name", user["name"], "mail", user["mail"]).Err()
	}}.open
	withUser := changed(open, func(s *servicetest.Service) {
		s.Setup = flowOf(posting("/create"))
		s.Recovery = 30 * time.Second
	})
	found := wantFindings(t, only(faults.Stall), withUser, "POST /name races with POST /mail on redis:user")
	if !slices.Contains(found[0].Causes, "slow call to redis") {
		t.Error(found[0].Causes)
	}
}
