//go:build fencepost_integration

package servicetest_test

// What all references agree on is compared, and what cannot be compared makes a pass partial. Each
// check has a faulty twin, and a correct one that is close to it.

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	mathrand "math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

var failedCalls = only(faults.LoseCall, faults.Crash)

// wantPass requires a pass at three seeds, which is partial exactly if uncompared names some data.
func wantPass(t *testing.T, options simtest.Options, open opener, uncompared string) {
	t.Helper()
	seeds := uint64(1)
	if long.Asked() {
		seeds = 3
		options.Without = nil
	}
	for options.Seed = 1; options.Seed <= seeds; options.Seed++ {
		report, err := servicetest.Explore(options, open)
		if err != nil {
			t.Fatal(err)
		}
		if report.Status == simtest.Failed {
			t.Fatalf("seed %d: %s%s", options.Seed, report.CrashTable, simtest.Describe(&report.Failures[0]))
		}
		reasons := strings.Join(report.Reasons, "\n")
		if strings.Contains(reasons, "cannot be compared") != (uncompared != "") || !strings.Contains(reasons, uncompared) {
			t.Fatalf("seed %d: the reasons are %q, want the uncompared data %q", options.Seed, reasons, uncompared)
		}
	}
}

func ignoring(open opener, names ...string) opener {
	return changed(open, func(s *servicetest.Service) { s.Ignore = names })
}

// crediting has the tutorial's bug.
func crediting(key string, ttl time.Duration) opener {
	return onRedis(func(db *redis.Client, r *http.Request) error {
		if added, err := db.SAdd(r.Context(), "payments", 17).Result(); added == 0 {
			return err
		}
		return db.Set(r.Context(), key, 100, ttl).Err()
	}, "/pay")
}

func TestKeyThatOutlivesTheRunIsCompared(t *testing.T) {
	for _, key := range []string{"credit", "cache:credit"} {
		wantFindings(t, failedCalls, crediting(key, 24*time.Hour), "POST /pay stops halfway and loses redis:"+key)
	}
}

func TestSurplusKeyIsNamedUntilTheUserSaysSo(t *testing.T) {
	issuing := onRedis(func(db *redis.Client, r *http.Request) error {
		return errors.Join(db.Set(r.Context(), "voucher:"+rand.Text(), "ada", 24*time.Hour).Err(), db.SAdd(r.Context(), "seen", "ada").Err())
	}, "/welcome")
	wantPass(t, failedCalls, issuing, "redis:voucher:*.surplus")
	wantPass(t, failedCalls, ignoring(issuing, "redis:voucher:*.surplus"), "")
	wantFindings(t, failedCalls, ignoring(crediting("credit", 24*time.Hour), "redis:credit.surplus"), "POST /pay stops halfway and loses redis:credit")
}

// Unlike crediting, these programs go on if the write fails.
func TestKeyWhoseWriteMayFailIsOnlyNamed(t *testing.T) {
	warming := onRedis(func(db *redis.Client, r *http.Request) error {
		added, err := do(db, "sadd", "products", 17).Int()
		for try := 0; added > 0 && try < 3; try++ { // as a driver does
			if do(db, "setex", "product", 86400, "lamp").Err() == nil {
				break
			}
		}
		return err
	}, "/add")
	wantPass(t, failedCalls, warming, "redis:product")
	counting := onRedis(func(db *redis.Client, _ *http.Request) error {
		do(db, "eval", `redis.call("incr", KEYS[1]) return redis.call("expire", KEYS[1], 86400)`, 1, "hits")
		return do(db, "sadd", "payments", 17).Err()
	}, "/pay")
	wantPass(t, failedCalls, counting, "redis:hits")
	wantPass(t, failedCalls, ignoring(counting, "redis:hits"), "")
}

func TestKeyThatMayBeACacheIsNamedUntilTheUserSaysSo(t *testing.T) {
	wantPass(t, failedCalls, crediting("credit", 10*time.Minute), "redis:credit")
	cache := crediting("cache:credit", 24*time.Hour)
	wantPass(t, failedCalls, changed(cache, func(s *servicetest.Service) { s.Caches = []string{"cache:*"} }), "")
	wantPass(t, failedCalls, ignoring(cache, "redis:cache:*"), "")

	filledOnMiss := onRedis(func(db *redis.Client, r *http.Request) error {
		if db.Get(r.Context(), "rates").Err() != nil {
			db.Set(r.Context(), "rates", db.SCard(r.Context(), "currencies").Val(), 24*time.Hour)
		}
		return db.SAdd(r.Context(), "payments", 17).Err()
	}, "/pay")
	wantPass(t, failedCalls, filledOnMiss, "redis:rates")
}

func TestShortLivedKeyThatOnlyAFaultLeavesIsNamed(t *testing.T) {
	refunding := func(ttl int) opener {
		return onRedis(func(db *redis.Client, _ *http.Request) error {
			err := do(db, "sadd", "payments", 17).Err()
			if err != nil {
				do(db, "setex", "refund", ttl, 100)
			}
			return err
		}, "/pay")
	}
	options := likely(faults.LoseReply)
	wantPass(t, options, refunding(600), "redis:refund")
	wantPass(t, options, ignoring(refunding(600), "redis:refund"), "")
	wantPass(t, options, refunding(1), "") // the run outlasts it
}

// A crash loses the key in both twins. Only the worker that insists on its write needs it.
func TestKeyThatAWorkerMayFailToWriteIsOnlyNamed(t *testing.T) {
	warming := func(insists bool) opener {
		return flowing{
			flow: posting("/jobs"), every: 2 * time.Second,
			serve: func(_ context.Context, db *redis.Client, _ string) (string, error) {
				return "", do(db, "hsetnx", "job", "status", "due").Err()
			},
			poll: func(ctx context.Context, db *redis.Client) {
				if db.HGet(ctx, "job", "status").Val() != "due" || do(db, "hset", "job", "status", "done").Err() != nil {
					return
				}
				for do(db, "setex", "front", 86400, "lamp").Err() != nil && insists {
					time.Sleep(time.Second)
				}
			},
		}.open
	}
	options := likely(faults.Crash)
	wantPass(t, options, warming(false), "redis:front")
	wantPass(t, options, ignoring(warming(false), "redis:front"), "")
	wantFindings(t, options, warming(true), "POST /jobs in worker stops halfway and loses redis:front")
}

func TestExpiringCountOfRequestsIsOnlyNamed(t *testing.T) {
	adding := func(key string, amount int) opener {
		return onRedis(func(db *redis.Client, _ *http.Request) error {
			const script = `redis.call("incrby", KEYS[1], ARGV[1]) return redis.call("expire", KEYS[1], 86400)`
			if err := do(db, "eval", script, 1, key, amount).Err(); err != nil {
				return err
			}
			return do(db, "sadd", "payments", 17).Err()
		}, "/pay")
	}
	options := likely(faults.LoseCall)
	wantPass(t, options, adding("quota", 1), "redis:quota")
	wantFindings(t, options, adding("ratelimit", 45), "a repeat of POST /pay affects redis:ratelimit")
}

func TestLongLivedKeyThatGetsNoExpiryKeepsItsName(t *testing.T) {
	open := onRedis(func(db *redis.Client, r *http.Request) error {
		if isNew, err := do(db, "setnx", "trial", "ada").Bool(); !isNew {
			return err
		}
		return db.Expire(r.Context(), "trial", 24*time.Hour).Err()
	}, "/try")
	wantFindings(t, failedCalls, open, "POST /try sets no expiry on redis:trial")
}

func TestExpiryIsComparedLikeAnyStoredTime(t *testing.T) {
	const month = 30 * 24 * time.Hour
	subscribing := func(usual func() time.Duration, fallback time.Duration) opener {
		return onRedisFlow(func(db *redis.Client, _ string) error {
			ttl := usual()
			if do(db, "exists", "terms").Err() != nil {
				ttl = cmp.Or(fallback, usual())
			}
			return db.Set(context.Background(), "plan", "pro", ttl).Err()
		}, "/subscribe")
	}
	fixed := func() time.Duration { return month }
	for fallback, harm := range map[time.Duration]string{2 * time.Hour: "earlier", 12 * month: "later"} {
		found := wantFindings(t, failedCalls, subscribing(fixed, fallback), "POST /subscribe changes redis:plan")
		mustContain(t, found[0].Harms[0], "redis:plan.expiry is "+harm)
		wantFindings(t, failedCalls, knowing(found, subscribing(fixed, fallback)))
	}
	wantPass(t, failedCalls, ignoring(subscribing(fixed, 2*time.Hour), "redis:plan.expiry"), "")
	wantPass(t, failedCalls, subscribing(fixed, 0), "") // each repeat renews it

	for _, jitter := range []func() time.Duration{
		func() time.Duration { return month + mathrand.N(time.Minute) },
		func() time.Duration { return month + mathrand.N[time.Duration](2)*time.Hour },
	} {
		wantPass(t, failedCalls, subscribing(jitter, 0), "redis:plan.expiry")
	}
}

// seeded stores something before the flow, by a request to /seed.
func seeded(seed func(*redis.Client) error, serve func(*redis.Client) error) opener {
	return changed(onRedisFlow(func(db *redis.Client, step string) error {
		if step == "seed" {
			return seed(db)
		}
		return serve(db)
	}, "/renew"), func(s *servicetest.Service) { s.Setup = flowOf(posting("/seed")) })
}

func TestLostExpireOfAnExistingKeyIsFound(t *testing.T) {
	const day = 24 * 60 * 60
	extending := func(checksError bool) opener {
		return seeded(func(db *redis.Client) error { return do(db, "setex", "plan", 30*day, "pro").Err() }, func(db *redis.Client) error {
			if err := do(db, "expire", "plan", 365*day).Err(); checksError {
				return err
			}
			return nil
		})
	}
	wantFindings(t, failedCalls, extending(false), "POST /renew loses redis:plan")
	wantPass(t, failedCalls, extending(true), "")

	cart := seeded(func(db *redis.Client) error { return do(db, "sadd", "cart", "tea").Err() }, func(db *redis.Client) error {
		err := do(db, "sadd", "cart", "milk").Err()
		do(db, "expire", "cart", 30*day)
		return err
	})
	wantFindings(t, failedCalls, cart, "POST /renew sets no expiry on redis:cart")
}

func TestChangeOfAMaskedValueIsLastingWork(t *testing.T) {
	for name, value := range map[string]func(days int) string{
		"hash": func(int) string { return rand.Text() },
		"date": func(days int) string { return time.Now().AddDate(0, 0, days).Format(time.RFC3339) },
	} {
		storing := func(days int) func(*redis.Client) error {
			return func(db *redis.Client) error { return do(db, "hset", "ada", name, value(days)).Err() }
		}
		report, err := servicetest.Explore(likely(faults.LoseCall), seeded(storing(30), storing(365)))
		if err != nil || strings.Contains(strings.Join(report.Reasons, "\n"), "nothing lasting") {
			t.Errorf("%s: %v, %q", name, err, report.Reasons)
		}
	}
}

func TestTokenOfAnAnswerMustBeStored(t *testing.T) {
	// The handler tries once more by itself, with the token that second returns.
	issuing := func(store func(db *redis.Client, token string) error, second func(first string) string) opener {
		return flowing{flow: posting("/login"), serve: func(_ context.Context, db *redis.Client, _ string) (string, error) {
			token := rand.Text()
			err := store(db, token)
			if err != nil {
				err = store(db, second(token))
			}
			return fmt.Sprintf(`{"token": %q, "request_id": %q}`, token, rand.Text()), err
		}}.open
	}
	asKey := func(db *redis.Client, token string) error {
		return do(db, "setex", "session:"+token, 86400, "ada").Err()
	}
	asField := func(db *redis.Client, token string) error { return do(db, "hset", "ada", "api_key", token).Err() }
	same, another := func(first string) string { return first }, func(string) string { return rand.Text() }
	for _, store := range []func(*redis.Client, string) error{asKey, asField} {
		found := wantFindings(t, failedCalls, issuing(store, another), "POST /login is answered with another body.token")
		mustContain(t, found[0].Story(), "stored nowhere")
	}
	const spare = "redis:session:*.surplus"
	wantPass(t, failedCalls, ignoring(issuing(asKey, same), spare), "")
	replaced := ""
	if long.Asked() { // a slow first try then overwrites the token of its retry
		replaced = "POST /login.body.token"
	}
	wantPass(t, failedCalls, issuing(asField, same), replaced)
	wantPass(t, failedCalls, ignoring(issuing(func(db *redis.Client, token string) error {
		return asKey(db, fmt.Sprintf("%x", sha256.Sum256([]byte(token))))
	}, same), spare), "")

	// The record keeps the ID of the first try, and the retry is answered with its own.
	wantPass(t, failedCalls, issuing(func(db *redis.Client, id string) error {
		return do(db, "hsetnx", "order", "created_by", id).Err()
	}, same), "POST /login.body.token")
}

func TestAnswerThatMaySayWhatWentWrongIsNamed(t *testing.T) {
	for field, values := range map[string][2]string{"status": {"approved", "rejected"}, "message": {"720 hours left", "0 hours left"}} {
		open := flowing{flow: posting("/apply"), serve: func(_ context.Context, db *redis.Client, _ string) (string, error) {
			value := values[0]
			if do(db, "exists", "terms").Err() != nil {
				value = values[1]
			}
			return fmt.Sprintf(`{%q: %q}`, field, value), do(db, "sadd", "applicants", "ada").Err()
		}}.open
		wantPass(t, failedCalls, open, "POST /apply.body."+field)
		wantPass(t, failedCalls, ignoring(open, "POST /apply.body."+field), "")
	}
}

func TestStoredMeasureIsOnlyNamedIfTheReferenceLacksIt(t *testing.T) {
	storing := func(field string, usual, afterError any) opener {
		return onRedisFlow(func(db *redis.Client, _ string) error {
			value := usual
			if do(db, "exists", "terms").Err() != nil {
				value = afterError
			}
			return do(db, "hset", "import", "state", "done", field, value).Err()
		}, "/import")
	}
	timed := storing("took_ms", 0, 200)
	wantPass(t, failedCalls, timed, "redis:import.took_ms")
	wantPass(t, failedCalls, ignoring(timed, "redis:import.took_ms"), "")
	for _, open := range []opener{storing("duration", 720, 0), storing("duration", "2h", "1h"), storing("entries", 2, 5)} {
		if found := wantFindings(t, failedCalls, open, "POST /import changes redis:import"); found[0].Severity != "told success" {
			t.Error(found[0].Story())
		}
	}
}

func TestOrderOfAnArrayIsComparedUnlessItIsASet(t *testing.T) {
	storing := func(list func(db *redis.Client) []string) opener {
		return onRedis(func(db *redis.Client, _ *http.Request) error {
			text, _ := json.Marshal(list(db))
			return do(db, "set", "route", text).Err()
		}, "/plan")
	}
	stops := []string{"oslo", "bergen"}
	ranked := storing(func(db *redis.Client) []string {
		if do(db, "exists", "ranks").Err() != nil {
			return slices.Sorted(slices.Values(stops))
		}
		return stops
	})
	mustContain(t, findingsOf(t, failedCalls, ranked)[0].Harms[0], "redis:route.value is in another order")
	wantPass(t, failedCalls, storing(func(*redis.Client) []string {
		return slices.Collect(maps.Keys(map[string]bool{"oslo": true, "bergen": true}))
	}), "")
}

func TestLastAnswerAfterAFaultIsCompared(t *testing.T) {
	quoting := func(afterError string) opener {
		return flowing{flow: posting("/quote"), serve: func(ctx context.Context, db *redis.Client, _ string) (string, error) {
			readErr := do(db, "exists", "prices").Err()
			added, err := db.SAdd(ctx, "quotes", "ada").Result()
			switch {
			case readErr == nil:
				return fmt.Sprintf(`{"cents": 4999, "new": %d}`, added), err
			case afterError == "":
				return "", readErr
			}
			return fmt.Sprintf(afterError, added), err
		}}.open
	}
	found := wantFindings(t, failedCalls, quoting(`{"cents": 0, "new": %d}`), "POST /quote is answered with another body.cents")
	mustContain(t, found[0].Story(), "- answer.body.cents: 4999", "+ answer.body.cents: 0")
	wantFindings(t, failedCalls, knowing(found, quoting(`{"cents": 0, "new": %d}`)))
	wantPass(t, failedCalls, quoting(""), "")
	wantPass(t, failedCalls, quoting(`{"cents": 0, "new": %d, "warning": "no price yet"}`), "POST /quote.body.cents")
	wantPass(t, failedCalls, quoting(`{"cents": 4999, "new": %d, "warning": "the price is old"}`), "POST /quote.body.warning")

	// A random value is not the same in the references, even if it looks like a word in this run.
	wantPass(t, failedCalls, flowing{flow: posting("/quote"), serve: func(ctx context.Context, db *redis.Client, _ string) (string, error) {
		trace := rand.Text()
		if do(db, "exists", "prices").Err() != nil {
			trace = "DRBWPTBVPAFRBNAJOP"
		}
		return `{"trace": "` + trace + `"}`, db.SAdd(ctx, "quotes", "ada").Err()
	}}.open, "")
}

func TestAnswerIsComparedWhateverItsFieldIsCalled(t *testing.T) {
	answering := func(field string) opener {
		return flowing{flow: posting("/quote"), serve: func(ctx context.Context, db *redis.Client, _ string) (string, error) {
			value := 4999
			if do(db, "exists", "prices").Err() != nil {
				value = 0
			}
			return fmt.Sprintf(`{%q: %d}`, field, value), db.SAdd(ctx, "quotes", "ada").Err()
		}}.open
	}
	for _, field := range []string{"cents", "mailsSent", "cacheTTL", "duration"} {
		wantFindings(t, failedCalls, answering(field), "POST /quote is answered with another body."+field)
	}
}

func TestAnswerThatDiffersBetweenTheReferencesIsNamed(t *testing.T) {
	open := flowing{flow: posting("/quote"), serve: func(ctx context.Context, db *redis.Client, _ string) (string, error) {
		tip := strings.Repeat("buy now ", 1+int(rand.Text()[0]))
		return fmt.Sprintf(`{"tip": %q, "duration": 60}`, tip), db.SAdd(ctx, "quotes", "ada").Err()
	}}.open
	wantPass(t, failedCalls, open, "POST /quote.body.tip")
	wantPass(t, failedCalls, ignoring(open, "POST /quote.body.tip"), "")
}

func TestTimeThatIsLeftMayDifferInAnAnswer(t *testing.T) {
	for _, field := range []string{"seconds_left", "n"} {
		wantPass(t, simtest.Options{}, flowing{flow: posting("/hold"), serve: func(ctx context.Context, db *redis.Client, _ string) (string, error) {
			if err := db.SetNX(ctx, "seat", "ada", 24*time.Hour).Err(); err != nil {
				return "", err
			}
			left, err := db.PTTL(ctx, "seat").Result()
			return fmt.Sprintf(`{%q: %d}`, field, left/time.Second), err
		}}.open, "POST /hold.body."+field)
	}
}

func TestRowsOfABrokenUploadMustBeThereAfterItsRetry(t *testing.T) {
	importing := func(checksError bool) opener {
		const once = `if redis.call("sadd", "imported", 7) == 0 then return 0 end return redis.call("rpush", "customers", unpack(ARGV))`
		return uploading(onRedis(func(db *redis.Client, r *http.Request) error {
			body, err := io.ReadAll(r.Body)
			if err != nil && checksError {
				return errors.Join(err, do(db, "sadd", "broken", 7).Err())
			}
			lines := strings.Split(string(body), "\n")
			return db.Eval(r.Context(), once, nil, lines[:len(lines)-1]).Err()
		}), "text/csv", "ada\nbob\ncyd\ndan\neve\n")
	}
	wantFindings(t, likely(), importing(false), "PUT /report stops halfway and loses redis:customers")
	wantFindings(t, likely(), importing(true))
}

func TestRandomValueThatEachReferenceReplacesMustChange(t *testing.T) {
	changing := func(checksError bool) opener {
		return onRedisFlow(func(db *redis.Client, step string) error {
			if err := do(db, "hset", "ada", "reason", step).Err(); err != nil {
				return err
			}
			salt := rand.Text()
			err := do(db, "hset", "ada", "hash", fmt.Sprintf("%s$%x", salt, sha256.Sum256([]byte(salt+step)))).Err()
			if checksError || step == "signup" {
				return err
			}
			return nil
		}, "/signup", "/password")
	}
	late := "redis:ada.reason is \"signup\", not \"password\" in: POST /signup when: no fault"
	found := findingsOf(t, failedCalls, withApprovals(changing(false), late))
	if len(found) != 1 || found[0].Harms[0] != "redis:ada.hash keeps its old value" {
		t.Fatalf("%q", namesOfFindings(found))
	}
	if want := "POST /password loses redis:ada"; found[0].Name != want {
		t.Errorf("the finding is %q, want %q", found[0].Name, want)
	}
	wantFindings(t, failedCalls, withApprovals(changing(true), late))
}

func TestLostRandomValueIsBlamedOnTheStepThatReplacesIt(t *testing.T) {
	open := onRedisFlow(func(db *redis.Client, step string) error {
		if step == "password" {
			if isNew, err := do(db, "sadd", "changes", 7).Bool(); !isNew {
				return err
			}
		}
		return do(db, "hset", "ada", "hash", rand.Text()).Err()
	}, "/signup", "/password")
	wantFindings(t, failedCalls, open, "POST /password stops halfway and loses redis:ada")
}

func TestRowMustNotReferToNothingAfterAStepThatIsNotRetried(t *testing.T) {
	replacing := func(removesLast bool) opener {
		return onRedisFlow(func(db *redis.Client, _ string) error {
			old, err := do(db, "hget", "app", "icon").Text()
			if err != nil && !errors.Is(err, redis.Nil) {
				return err
			}
			id := rand.Text()
			steps := [][]any{{"set", "icon:" + id, "picture"}, {"del", "icon:" + old}, {"hset", "app", "icon", id}}
			if removesLast {
				steps[1], steps[2] = steps[2], steps[1]
			}
			for _, command := range steps {
				if err := do(db, command...).Err(); err != nil {
					return err
				}
			}
			return nil
		}, "/red", "/green")
	}
	dangles := func(f simtest.CrashFinding) bool {
		return strings.Contains(f.FullPlan, "tried-once") && strings.Contains(f.Harms[0], "redis:app.icon does not match")
	}
	for _, removesLast := range []bool{false, true} {
		if found := findingsOf(t, failedCalls, replacing(removesLast)); slices.ContainsFunc(found, dangles) == removesLast {
			t.Errorf("if the old icon is removed last is %t, the findings are %q", removesLast, namesOfFindings(found))
		}
	}
}

func TestKnownLineHasOnlyTheCausesOfItsOwnHarm(t *testing.T) {
	signingIn := func(cleansUp bool) opener {
		return onRedisFlow(func(db *redis.Client, _ string) error {
			if err := mail(""); err != nil {
				return err
			}
			if isLinked, err := do(db, "exists", "link").Bool(); isLinked || err != nil {
				return err
			}
			id := rand.Text()
			if err := do(db, "sadd", "users", id).Err(); err != nil {
				return err
			}
			err := do(db, "set", "link", id).Err()
			if err != nil && cleansUp {
				do(db, "srem", "users", id)
			}
			return err
		}, "/signin")
	}
	options := likely(faults.LoseCall, faults.Crash)
	before := findingsOf(t, options, signingIn(true))
	wantFindings(t, options, knowing(before, signingIn(true)))
	after := findingsOf(t, options, knowing(before, signingIn(false)))
	if len(after) != 1 || !strings.HasSuffix(after[0].Name, " redis:users") {
		t.Errorf("a failed call now leaves a user, and %d findings are new", len(after))
	}
}

func TestPlainRepeatsDoNotCoverALateCopyThatUndoesAStep(t *testing.T) {
	plans := onRedisFlow(func(db *redis.Client, step string) error {
		return do(db, "set", "pro", step != "cancelled").Err()
	}, "/paid", "/cancelled", "/renewed")
	wantFindings(t, likely(), withApprovals(plans, "plain repeats"), "a repeat of POST /cancelled affects redis:pro")

	stock := onRedisFlow(func(db *redis.Client, step string) error {
		return do(db, "incrby", "stock", map[string]int{"buy": 1, "sell": -1}[step]).Err()
	}, "/buy", "/sell")
	wantFindings(t, likely(), withApprovals(stock, "plain repeats"))
}

func TestPeriodicJobIsNoWorkOfAStep(t *testing.T) {
	sampling := func(every time.Duration, list string, serve func(*redis.Client) error) opener {
		return flowing{
			flow: posting("/pay"), every: every,
			serve: func(_ context.Context, db *redis.Client, _ string) (string, error) { return "", serve(db) },
			poll:  func(_ context.Context, db *redis.Client) { do(db, "rpush", list, "sample") },
		}.open
	}
	inOneScript := func(db *redis.Client) error {
		return do(db, "eval", `return redis.call("sadd", "payments", 17) == 1 and redis.call("rpush", "events", "paid") or 0`, 0).Err()
	}
	for _, every := range []time.Duration{9 * time.Second, 15 * time.Second, 21 * time.Second, 24 * time.Second} {
		wantPass(t, failedCalls, sampling(every, "samples", inOneScript), "redis:samples")
	}
	wantPass(t, failedCalls, ignoring(sampling(15*time.Second, "samples", inOneScript), "redis:samples"), "")

	// The step's own records in the job's list are still compared.
	inTwoCalls := func(db *redis.Client) error {
		if isNew, err := do(db, "sadd", "payments", 17).Bool(); !isNew {
			return err
		}
		return do(db, "rpush", "events", "paid").Err()
	}
	wantPass(t, failedCalls, sampling(21*time.Second, "events", inOneScript), "redis:events")
	wantFindings(t, failedCalls, sampling(21*time.Second, "events", inTwoCalls), "POST /pay stops halfway and loses redis:events")
}

func TestCallThatAHostHasRefusedIsNoRepeat(t *testing.T) {
	exchanging := func(fallback string) opener {
		return withApprovals(onRedisFlow(func(*redis.Client, string) error {
			for _, form := range []string{"code=first", fallback} {
				answer, err := http.Post("http://mail.example/token", "application/x-www-form-urlencoded", strings.NewReader(form))
				if err != nil {
					return err
				}
				if answer.Body.Close(); answer.StatusCode == http.StatusOK {
					return nil
				}
			}
			return errors.New("refused")
		}, "/signin"), "plain repeats")
	}
	wantFindings(t, only(), exchanging("code=first&client_id=app&client_secret=made-up"))
	found := wantFindings(t, only(), exchanging("code=first&force=yes"), "POST /signin changes POST mail.example/token")
	if found[0].Severity == "at least once" {
		t.Error(found[0].Story())
	}
}

func TestFailureShowsNoSecret(t *testing.T) {
	report, err := servicetest.Explore(likely(faults.LoseCall), onRedis(func(db *redis.Client, _ *http.Request) error {
		if isNew, err := do(db, "hset", "smtp", "host", "relay", "password", "madeup-one").Bool(); !isNew {
			return err
		}
		do(db, "setex", "api_token", 9, "madeup-two")
		do(db, "hgetall", "smtp")
		do(db, "get", "api_token")
		answer, err := http.Post("http://mail.example/verify?api_key=madeup-three", "", strings.NewReader(`{"secret":"madeup-four"}`))
		if err != nil {
			return err
		}
		return answer.Body.Close()
	}, "/connect"))
	if err != nil || len(report.Failures) == 0 {
		t.Fatal("the bug is not found:", err)
	}
	text := report.CrashTable.String()
	for i := range report.Failures {
		text += simtest.Describe(&report.Failures[i])
	}
	mustContain(t, text, "HSET smtp host relay password xxxxx", "api_key=xxxxx")
	if strings.Contains(text, "madeup") {
		t.Error(text)
	}
}

func namesOfFindings(findings []simtest.CrashFinding) (names []string) {
	for _, f := range findings {
		names = append(names, f.Name+": "+f.Harms[0])
	}
	return names
}
