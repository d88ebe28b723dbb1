//go:build fencepost_integration

package servicetest_test

// What cannot be compared accuses no program: neither after a fault, nor in a race.

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// measured is lastItem with answers that have the time which they took, and counts of requests.
// It retries a failed call once.
func measured(refusal int, countsFirst, fixed bool) opener {
	return postingWith("Idempotency-Key", func() redisHandler {
		requests := 0
		return func(db *redis.Client, w http.ResponseWriter, r *http.Request) error {
			began := time.Now()
			requests++
			count := requests
			isSold, err := sell(db, r.Header.Get("Idempotency-Key"), fixed)
			if err != nil {
				isSold, err = sell(db, r.Header.Get("Idempotency-Key"), fixed)
			}
			if err != nil {
				return err
			}
			if !countsFirst {
				count = requests
			}
			result := `"item": "lamp"`
			if !isSold {
				result = `"error": "sold out"`
				w.WriteHeader(refusal)
			}
			fmt.Fprintf(w, `{%s, "micros": %d, "requests": %d, "remaining": %d}`, result, time.Since(began).Microseconds(), count, 100-count)
			return nil
		}
	})
}

func TestTimesAndCountsInAnswersAccuseNobody(t *testing.T) {
	for _, refusal := range []int{http.StatusOK, http.StatusUnprocessableEntity} {
		for _, countsFirst := range []bool{true, false} {
			t.Run(fmt.Sprint(refusal, countsFirst), func(t *testing.T) {
				wantPass(t, simtest.Options{}, measured(refusal, countsFirst, true), "POST /orders.body.micros")
				findings := findingsOf(t, only(faults.Stall), measured(refusal, countsFirst, false))
				if len(findings) != 1 || findings[0].Severity != "wrong without a fault" {
					t.Errorf("the item is sold twice, and the findings are %v", findings)
				}
			})
		}
	}
}

func TestCountOfTriesIsOnlyNamedInARace(t *testing.T) {
	paying := func(key string) opener {
		return postingWith("Idempotency-Key", func() redisHandler {
			return func(db *redis.Client, _ http.ResponseWriter, _ *http.Request) error {
				const begin = `if redis.call("hget", KEYS[1], "status") == "paid" then return 0 end
					redis.call("hset", KEYS[1], "status", "open") return redis.call("hincrby", KEYS[1], "attempts", 1)`
				if attempt, err := do(db, "eval", begin, 1, "order").Int(); attempt == 0 {
					return err
				}
				if err := mail(key); err != nil {
					return err
				}
				return do(db, "hset", "order", "status", "paid").Err()
			}
		})
	}
	wantPass(t, simtest.Options{}, paying("order-1"), "redis:order.attempts")
	findings := findingsOf(t, only(faults.Stall), paying(""))
	if text := fmt.Sprint(findings[0].Name, findings[0].Harms); !strings.Contains(text, "mail.example") || strings.Contains(text, "attempts") {
		t.Errorf("only the second mail is a harm, but the finding is %s", text)
	}
}

func TestLostUpdateOfAStockIsNoCountOfTries(t *testing.T) {
	open := postingWith("Idempotency-Key", func() redisHandler {
		return func(db *redis.Client, _ http.ResponseWriter, r *http.Request) error {
			if r.URL.Path == "/stock" {
				return do(db, "hset", "item", "stock", 10, "state", "new").Err()
			}
			stock, err := do(db, "hincrby", "item", "stock", 0).Int()
			if err != nil {
				return err
			}
			return do(db, "hset", "item", "stock", stock-1, "state", "ordered").Err()
		}
	})
	open = changed(open, func(s *servicetest.Service) {
		s.Setup = flowOf(posting("/stock"))
	})
	mustContain(t, findingsOf(t, only(faults.Stall), open)[0].Name, "POST /orders races with another user on redis:item")
}

func TestCacheThatAScriptFillsIsAdvisedAsOne(t *testing.T) {
	wantPass(t, only(faults.Stall), pricing(true, true), `"cached". List them in Service.Caches`)
	wantPass(t, only(faults.Stall), changed(pricing(true, true), func(s *servicetest.Service) { s.Caches = []string{"cached"} }), "")
}

func TestColdCacheMayTakeLonger(t *testing.T) {
	open := changed(postingWith("Idempotency-Key", func() redisHandler {
		return func(db *redis.Client, w http.ResponseWriter, _ *http.Request) error {
			began := time.Now()
			if do(db, "get", "cached").Err() != nil {
				do(db, "set", "cached", do(db, "scard", "rates").Val())
			}
			err := do(db, "sadd", "orders", 17).Err()
			if err == nil {
				fmt.Fprintf(w, `{"micros": %d}`, time.Since(began).Microseconds())
			}
			return err
		}
	}), func(s *servicetest.Service) { s.Caches = []string{"cached"} })
	wantPass(t, only(), open, "POST /orders.body.micros")
}
