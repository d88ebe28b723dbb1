//go:build fencepost_integration

package servicetest_test

// A step races with another user, or the test passes only in part.

import (
	"context"
	"io"
	"net/http"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

type redisHandler func(db *redis.Client, w http.ResponseWriter, r *http.Request) error

// postingWith returns a flow of one request with a header. start is called once for each run.
func postingWith(header string, start func() redisHandler) opener {
	return func(w *simtest.World) servicetest.Service {
		options := redis.Options{Addr: simredis.New(w, simredis.Options{}).Addr(), MaxRetries: -1, DisableIdentity: true}
		serve := start()
		s := api(func(_ *simtest.Process, w http.ResponseWriter, r *http.Request) error {
			db := redis.NewClient(new(options))
			defer db.Close()
			return serve(db, w, r)
		})
		s.IdempotencyKeys = map[string]string{"mail.example": "Idempotency-Key"}
		s.Flow = func(ctx context.Context, client *http.Client) error {
			request, _ := http.NewRequestWithContext(ctx, "POST", "http://api/orders", nil)
			request.Header.Set(header, "order-17")
			response, err := client.Do(request)
			if err != nil {
				return err
			}
			defer response.Body.Close()
			_, err = io.Copy(io.Discard, response.Body)
			return err
		}
		return s
	}
}

// sell gives the only item to a buyer, and reports whether that buyer has it.
func sell(db *redis.Client, buyer string, fixed bool) (bool, error) {
	if sold, err := do(db, "scard", "buyers").Int(); err != nil {
		return false, err
	} else if sold > 0 {
		return do(db, "sismember", "buyers", buyer).Bool()
	}
	const add = `if ARGV[2] == "0" or redis.call("scard", KEYS[1]) == 0 then redis.call("sadd", KEYS[1], ARGV[1]) end
		return redis.call("sismember", KEYS[1], ARGV[1])`
	return do(db, "eval", add, 1, "buyers", buyer, fixed).Bool()
}

// lastItem tells its buyers apart by a header.
func lastItem(header string, fixed bool) opener {
	return postingWith(header, func() redisHandler {
		return func(db *redis.Client, w http.ResponseWriter, r *http.Request) error {
			isSold, err := sell(db, r.Header.Get(header), fixed)
			if err == nil && !isSold {
				w.WriteHeader(http.StatusUnprocessableEntity)
			}
			return err
		}
	})
}

func TestRequestWithAnotherKeyIsARival(t *testing.T) {
	wantStatus(t, simtest.Options{}, lastItem("Idempotency-Key", true), simtest.Passed)
	findings := wantFindings(t, only(faults.Stall), lastItem("Idempotency-Key", false), "POST /orders races with another user on the answer")
	mustContain(t, findings[0].Story(), "the rival is the same request with another idempotency key")
}

func TestRaceThatWasNotTriedMakesThePassPartial(t *testing.T) {
	withRival := func(fixed bool, rival func(*http.Request)) opener {
		return changed(lastItem("X-Buyer", fixed), func(s *servicetest.Service) {
			s.Rivals = map[string]func(*http.Request){"POST /orders": rival}
		})
	}
	asBob := func(r *http.Request) { r.Header.Set("X-Buyer", "bob") }
	reasons := wantStatus(t, simtest.Options{}, lastItem("X-Buyer", false), simtest.PassedInPart)
	mustContain(t, reasons, "not tried", "POST /orders and another user")
	wantStatus(t, only(faults.Stall), withRival(false, asBob), simtest.Failed)
	wantStatus(t, simtest.Options{}, withRival(true, asBob), simtest.Passed)
	wantStatus(t, simtest.Options{}, withRival(true, nil), simtest.Passed)
}
