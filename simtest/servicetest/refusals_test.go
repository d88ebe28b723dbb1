//go:build fencepost_integration

package servicetest_test

// A step that fails is classed by how much of its work is stored.

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// refusing sends each command of a step, and refuses for good at the first error.
func refusing(commands ...[]any) opener {
	return changed(onRedisFlow(func(db *redis.Client, step string) error {
		if step == "open" {
			return do(db, "mset", "ada", 10, "bob", 10, "used", time.Now().Format(time.RFC3339)).Err()
		}
		for _, command := range commands {
			if do(db, command...).Err() != nil {
				return errRefused
			}
		}
		return nil
	}, "/open", "/transfer"), func(s *servicetest.Service) { s.Approved = []string{"plain repeats"} })
}

func TestHalfATransferIsStuckAlthoughItIsRefusedOutright(t *testing.T) {
	const bug = "POST /transfer stops halfway and loses redis:bob"
	debit, check, credit := []any{"decrby", "ada", 5}, []any{"exists", "bob"}, []any{"incrby", "bob", 5}
	options := only(faults.LoseCall)
	mustShow(t, printed(t, options, refusing(debit, check, credit)), "finding 1: POST /transfer stops halfway and loses a write to redis:bob\nclass stuck: …")
	setFlag(t, "simtest.finding", bug)
	mustContain(t, printed(t, options, refusing(debit, credit)), "still there")
	both := []any{"eval", "redis.call('decrby', 'ada', 5) return redis.call('incrby', 'bob', 5)", 0}
	mustContain(t, answered(t, options, refusing(check, both)), "gone: "+bug)
}

func TestRedirectToAnErrorIsClassedLikeARefusal(t *testing.T) {
	open := func(w *simtest.World) servicetest.Service {
		options := redis.Options{Addr: simredis.New(w, simredis.Options{}).Addr(), MaxRetries: -1, DisableIdentity: true}
		return api(func(_ *simtest.Process, out http.ResponseWriter, r *http.Request) error {
			db := redis.NewClient(new(options))
			target := "/back"
			if do(db, "set", "consent", 1).Err() != nil || do(db, "sadd", "codes", 1).Err() != nil {
				target += "?error=server_error"
			}
			http.Redirect(out, r, target, http.StatusSeeOther)
			return nil
		}, "/authorize")
	}
	mustShow(t, printed(t, likely(faults.LoseCall), open), "2 findings: 1 stuck, 1 told failure\nfinding 1: POST /authorize …loses redis:codes")
}

func TestProgramThatPanicsAtEveryStartGetsNoAdviceToAllowIt(t *testing.T) {
	text := printed(t, likely(faults.Crash), changed(refusing(), func(s *servicetest.Service) {
		s.Funcs["worker"] = func(context.Context, *simtest.Process) error { panic("no table") }
	}))
	if !strings.Contains(text, "no table") || strings.Contains(text, "AllowPanics") {
		t.Error(text)
	}
}
