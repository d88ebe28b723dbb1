//go:build fencepost_integration

package servicetest_test

// A line that the result advises for a correct program hides no bug of its faulty twin.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// wantStatus returns the reasons of the result.
func wantStatus(t *testing.T, options simtest.Options, open opener, want simtest.Status) string {
	t.Helper()
	report, err := servicetest.Explore(options, open)
	if err != nil {
		t.Fatal(err)
	}
	if report.Status != want {
		t.Fatalf("the test has %s, want %s; reasons %q\n%s", report.Status, want, report.Reasons, report.CrashTable)
	}
	return fmt.Sprint(report.Reasons)
}

func TestLineForSurplusSessionsHidesNoFailedLogout(t *testing.T) {
	advised := map[time.Duration]string{
		24 * time.Hour: "redis:session:*.surplus", 30 * time.Minute: "redis:session:*.kept", time.Minute: "redis:session:*.kept",
	}
	program := func(ttl time.Duration, fixed bool) opener {
		return ignoring(flowing{
			serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
				if path == "/login" {
					token := rand.Text()
					return token, db.Set(ctx, "session:"+token, "ada", ttl).Err()
				}
				if err := db.Del(ctx, "session:"+path[len("/logout/"):]).Err(); fixed {
					return "", err
				}
				return "", nil
			},
			flow: func(ask asker) error {
				token, err := ask("POST", "/login")
				if err == nil {
					_, err = ask("POST", "/logout/"+token)
				}
				return err
			},
		}.open, advised[ttl])
	}
	options := only(faults.LoseCall, faults.LoseReply, faults.Crash)
	for ttl := range advised {
		wantPass(t, options, program(ttl, true), "")
		wantFindings(t, options, program(ttl, false), "POST /logout/* leaves extra redis:session:*")
	}
}

// pricing reads a price through a cache, changes it, and reads it again. A script that fills the
// cache has no race.
func pricing(fillsAtomically, reportsError bool) opener {
	const fill = `local price = redis.call("get", "price") or "20"
		redis.call("set", "cached", price, "ex", 86400) return price`
	return flowing{
		serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
			if path == "/raise" {
				if err := db.Set(ctx, "price", 25, 0).Err(); err != nil {
					return "", err
				}
				if err := db.Del(ctx, "cached").Err(); reportsError {
					return "", err
				}
				return "", nil
			}
			if fillsAtomically {
				price, err := db.Eval(ctx, `local hit = redis.call("get", "cached") if hit then return hit end `+fill, nil).Text()
				return `{"price": ` + price + `}`, err
			}
			price, err := db.Get(ctx, "cached").Result()
			if errors.Is(err, redis.Nil) {
				price, err = db.Eval(ctx, `return redis.call("get", "price") or "20"`, nil).Text()
				if err == nil {
					err = db.Set(ctx, "cached", price, 24*time.Hour).Err()
				}
			}
			return `{"price": ` + price + `}`, err
		},
		flow: func(ask asker) error {
			_, before := ask("GET", "/price")
			_, raised := ask("PUT", "/raise")
			_, after := ask("GET", "/price")
			return errors.Join(before, raised, after)
		},
	}.open
}

func TestListedCacheHidesNoStaleRead(t *testing.T) {
	listed := func(open opener) opener {
		return changed(open, func(s *servicetest.Service) { s.Caches = []string{"cached"} })
	}
	const stale = "GET /price gets another answer without the cache"
	wantPass(t, failedCalls, listed(pricing(true, true)), "")
	wantFindings(t, failedCalls, listed(pricing(true, false)), stale)
	isStale := func(f simtest.CrashFinding) bool { return slices.Contains(f.Harms, stale) }
	if findings := findingsOf(t, only(faults.Stall), listed(pricing(false, true))); !slices.ContainsFunc(findings, isStale) {
		t.Errorf("a fill that races with the write has only the findings %v", findings)
	}
}

func TestACacheIsNotAdvisedToBeIgnored(t *testing.T) {
	writesThrough := flowing{
		serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
			if path == "/raise" {
				if err := db.Set(ctx, "price", 25, 0).Err(); err != nil {
					return "", err
				}
				return "", db.Set(ctx, "cached", 25, 30*time.Minute).Err()
			}
			price, err := db.Get(ctx, "cached").Result()
			if errors.Is(err, redis.Nil) {
				price, err = db.Get(ctx, "price").Result()
			}
			return `{"price": ` + price + `}`, err
		},
		flow: func(ask asker) error {
			_, raised := ask("PUT", "/raise")
			_, read := ask("GET", "/price")
			return errors.Join(raised, read)
		},
	}.open
	for _, open := range []opener{pricing(false, true), pricing(true, true), writesThrough} {
		reasons := wantStatus(t, failedCalls, open, simtest.PassedInPart)
		if mustContain(t, reasons, `"cached". List them in Service.Caches`); strings.Contains(reasons, "ignore") {
			t.Errorf("the reasons are %s", reasons)
		}
	}
}

func TestASessionThatAReadProlongsIsNotAdvisedAsACache(t *testing.T) {
	open := flowing{
		serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
			if path == "/login" {
				return "", db.Set(ctx, "session", "ada", 30*time.Minute).Err()
			}
			user, err := db.GetEx(ctx, "session", 30*time.Minute).Result()
			if errors.Is(err, redis.Nil) {
				return `{"user": "guest"}`, nil
			}
			return `{"user": "` + user + `"}`, err
		},
		flow: func(ask asker) error {
			_, login := ask("POST", "/login")
			_, read := ask("GET", "/me")
			return errors.Join(login, read)
		},
	}.open
	reasons := wantStatus(t, failedCalls, open, simtest.PassedInPart)
	if mustContain(t, reasons, "would pass: redis:session."); strings.Contains(reasons, "gets along") {
		t.Errorf("the reasons are %s", reasons)
	}
}

func TestAFailedLogoutIsBlamedBesideAnotherSession(t *testing.T) {
	open := changed(flowing{
		serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
			if path == "/login" {
				token := rand.Text()
				return token, db.Set(ctx, "session:"+token, "ada", 30*time.Minute).Err()
			}
			db.Del(ctx, "session:"+path[len("/logout/"):])
			return "", nil
		},
		flow: func(ask asker) error {
			token, err := ask("POST", "/login")
			if err == nil {
				_, err = ask("POST", "/logout/"+token)
			}
			return err
		},
	}.open, func(s *servicetest.Service) {
		s.Setup = flowOf(func(ask asker) error { _, err := ask("POST", "/login"); return err })
	})
	wantFindings(t, only(faults.LoseCall), open, "POST /logout/* leaves extra redis:session:*")
}

func TestANumberThatOnlyARetryIsToldIsNamed(t *testing.T) {
	paying := func(toRepeat string) opener {
		return flowing{
			serve: func(ctx context.Context, db *redis.Client, _ string) (string, error) {
				if isFirst, err := db.SetNX(ctx, "paid", 55, 0).Result(); !isFirst {
					return toRepeat, err
				}
				return `{"amount": 55}`, nil
			},
			flow: func(ask asker) error { _, err := ask("POST", "/pay"); return err },
		}.open
	}
	const name = "POST /pay.body.amount.again"
	options := only(faults.LoseReply)
	wantPass(t, options, paying(`{"amount": 0}`), name)
	wantPass(t, options, ignoring(paying(`{"amount": 0}`), name), "")
	wantPass(t, options, paying(`{"amount": 0, "note": "paid before"}`), "")
	wantPass(t, options, paying(`{"amount": 55}`), "")
}

func TestFindingSaysThatTheKeyOfACallChanges(t *testing.T) {
	mailing := func(key func() string) opener {
		return postingWith("Idempotency-Key", func() redisHandler {
			return func(db *redis.Client, _ http.ResponseWriter, _ *http.Request) error {
				if isDone, err := do(db, "exists", "done").Bool(); isDone || err != nil {
					return err
				}
				request, _ := http.NewRequest("POST", "https://mail.example/send", strings.NewReader(`{"to": "ada"}`))
				request.Header.Set("Idempotency-Key", key())
				response, err := http.DefaultClient.Do(request)
				if err != nil {
					return err
				}
				response.Body.Close()
				if response.StatusCode != http.StatusOK {
					return errors.New(response.Status)
				}
				return do(db, "set", "done", 1).Err()
			}
		})
	}
	const changes = "its idempotency key has changed between the tries"
	wantPass(t, failedCalls, mailing(func() string { return "welcome-ada" }), "")
	story := findingsOf(t, failedCalls, mailing(rand.Text))[0].Story()
	mustContain(t, story, changes, "usual fix an idempotency key that stays the same across attempts")
	alone := changed(mailing(rand.Text), func(s *servicetest.Service) { s.Rivals = map[string]func(*http.Request){"POST /orders": nil} })
	mustContain(t, findingsOf(t, only(faults.Stall), alone)[0].Story(), "usual fix an idempotency key that stays the same")
	if story := findingsOf(t, failedCalls, mailing(func() string { return "" }))[0].Story(); strings.Contains(story, changes) {
		t.Errorf("a call without a key is told so:\n%s", story)
	}
}

func TestRefusedDeletionIsNoSuccessOfAnEarlierStep(t *testing.T) {
	open := onRedisFlow(func(db *redis.Client, step string) error {
		if step == "grant" {
			return do(db, "sadd", "grants", "ann").Err()
		}
		if do(db, "del", "grants").Err() != nil {
			return errRefused
		}
		return nil
	}, "/grant", "/revoke")
	for _, f := range findingsOf(t, only(faults.LoseCall), open) {
		if !f.IsMinor {
			t.Errorf("the finding is important:\n%s", f.Story())
		}
	}
}
