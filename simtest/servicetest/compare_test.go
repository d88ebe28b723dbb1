//go:build fencepost_integration

package servicetest_test

// What the comparison sees in whole runs. Package outcome has the cases of single values.

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"mime/multipart"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

func postForm(text string) error {
	var body strings.Builder
	form := multipart.NewWriter(&body)
	if err := errors.Join(form.WriteField("text", text), form.Close()); err != nil {
		return err
	}
	request, _ := http.NewRequest("POST", "http://mail.example/send", strings.NewReader(body.String()))
	request.Header.Set("Content-Type", form.FormDataContentType())
	request.Header.Set("Idempotency-Key", "7")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return nil
}

func withKeys(s *servicetest.Service) {
	s.IdempotencyKeys = map[string]string{"mail.example": "Idempotency-Key"}
}

func TestAmountBesideATokenIsCompared(t *testing.T) {
	open := changed(onRedis(func(db *redis.Client, r *http.Request) error {
		total := 0
		if db.SetNX(r.Context(), "paid", 1, 0).Val() {
			total = 30
		}
		return postForm(fmt.Sprintf("You have paid %d EUR. See https://shop.example/r/%s", total, rand.Text()))
	}, "/pay"), withKeys)
	const reused = "POST mail.example/send reuses its key with another body"
	accepted := changed(open, func(s *servicetest.Service) { s.Approved = []string{reused} })
	table := wantOutcomes(t, only(), accepted, "POST mail.example/send.value.text has another value").CrashTable
	mustContain(t, table.String(), `+ POST mail.example/send.value.text: "You have paid 0 EUR. See https://shop.example/r/‹id›"`)
}

func TestAKeyIsKnownToTheWholeHost(t *testing.T) {
	sending := func(secondKey string) opener {
		return changed(onRedis(func(*redis.Client, *http.Request) error {
			for _, call := range [][2]string{{"/send", "7"}, {"/track", secondKey}} {
				request, _ := http.NewRequest("POST", "http://mail.example"+call[0], nil)
				request.Header.Set("Idempotency-Key", call[1])
				response, err := http.DefaultClient.Do(request)
				if err != nil {
					return err
				}
				response.Body.Close()
				if response.StatusCode != http.StatusOK {
					return errors.New(response.Status)
				}
			}
			return nil
		}, "/pay"), withKeys)
	}
	wantOutcomes(t, only(faults.Crash), sending("8"))
	found := wantFindings(t, only(faults.Crash), sending("7"), "POST mail.example/track reuses its key with another body")
	mustContain(t, found[0].Story(), "in the path", "422")
	wantFindings(t, only(faults.Crash), knowing(found, sending("7")))
}

func TestKeyWithAnotherBodyIsRefusedAndIsTheOnlyFinding(t *testing.T) {
	var refusals atomic.Int64
	charging := func(isStable bool) opener {
		return flowing{flow: posting("/pay"), serve: func(_ context.Context, db *redis.Client, _ string) (string, error) {
			if holds(db, "exists", "paid") {
				return "", nil
			}
			form := url.Values{"cents": {"900"}, "order": {"7"}}
			if !isStable {
				form.Set("order", rand.Text())
			}
			request, _ := http.NewRequest("POST", "http://mail.example/charges", strings.NewReader(form.Encode()))
			request.Header = http.Header{"Idempotency-Key": {"7"}, "Content-Type": {"application/x-www-form-urlencoded"}}
			response, err := http.DefaultClient.Do(request)
			if err != nil {
				return "", err
			}
			response.Body.Close()
			if response.StatusCode == http.StatusUnprocessableEntity {
				refusals.Add(1)
			}
			if response.StatusCode != http.StatusOK {
				return "", errors.New(response.Status)
			}
			return "", do(db, "set", "paid", 1).Err()
		}}.open
	}
	wantPass(t, failedCalls, charging(true), "")
	if n := refusals.Load(); n > 0 {
		t.Errorf("%d equal calls were refused", n)
	}
	found := wantFindings(t, failedCalls, charging(false), "POST mail.example/charges reuses its key with another body")
	mustContain(t, found[0].Story(), "with that key in order, and gets the status 422")
	if found[0].IsMinor || len(found[0].Harms) != 1 || refusals.Load() == 0 {
		t.Errorf("after %d refusals: %s", refusals.Load(), found[0].Story())
	}
	wantFindings(t, failedCalls, knowing(found, charging(false)))
}

func TestAnotherBoundaryIsTheSameBody(t *testing.T) {
	wantOutcomes(t, only(faults.Crash), changed(onRedis(func(*redis.Client, *http.Request) error { return postForm("Thanks") }, "/pay"), withKeys))
}

func TestTimeMayMoveOnlyByADelay(t *testing.T) {
	renewing := func(adds bool) opener {
		return onRedis(func(db *redis.Client, r *http.Request) error {
			from := time.Now()
			if until, err := db.Get(r.Context(), "until").Time(); err == nil && adds {
				from = until
			}
			return db.Set(r.Context(), "until", from.Add(24*time.Hour), 0).Err()
		}, "/renew")
	}
	wantOutcomes(t, simtest.Options{}, renewing(false))
	wantOutcomes(t, only(), renewing(true), "redis:until.value is later")
}

func TestValueThatOnlyTheScheduleChangesIsARace(t *testing.T) {
	open := onRedis(func(db *redis.Client, r *http.Request) error {
		var booked atomic.Int64
		var group sync.WaitGroup
		for range 3 {
			group.Add(1)
			go func() {
				group.Done()
				booked.Add(1)
			}()
		}
		group.Wait()
		return db.HSetNX(r.Context(), "trip", "total", booked.Load()).Err()
	}, "/book")
	mustContain(t, strings.Join(linesOf(t, only(), open), "\n"), "redis:trip.total is ", " when: no fault")
}

func TestCorrectProgramHasTheSameLinesAtTenSeeds(t *testing.T) {
	long.Only(t)
	open := onRedis(func(db *redis.Client, r *http.Request) error {
		code := strings.Map(func(letter rune) rune { return 'a' + letter%26 }, rand.Text()[:6])
		var items []map[string]int
		var names []string
		for name, count := range map[string]int{"tea": 1, "milk": 2} {
			items = append(items, map[string]int{name: count})
			names = append(names, name)
		}
		order, _ := json.Marshal(map[string]any{"items": items, "code": code, "at": time.Now(), "names": strings.Join(names, " ")})
		if fresh, err := db.SetNX(r.Context(), "order", order, 0).Result(); !fresh {
			return err
		}
		return db.Set(r.Context(), "code:"+code, "open", 0).Err()
	}, "/pay")
	for seed := range uint64(10) {
		options := only(faults.Crash)
		options.Seed = seed + 1
		if got := strings.Join(linesOf(t, options, open), "\n"); got != `redis:code:* lacks its element with value "open" when: crash` {
			t.Errorf("seed %d: %s", options.Seed, got)
		}
	}
}

func TestOrderOfARedisListIsCompared(t *testing.T) {
	open := onRedis(func(db *redis.Client, r *http.Request) error {
		const rotate = `return redis.call('RPOPLPUSH', 'queue', 'queue') or redis.call('RPUSH', 'queue', 'first', 'second')`
		return db.Eval(r.Context(), rotate, nil).Err()
	}, "/pay")
	wantOutcomes(t, only(), open, "redis:queue is in another order")
}

func TestAnswerMustNotDependOnACache(t *testing.T) {
	program := func(fixed bool) opener {
		return changed(onRedis(func(db *redis.Client, r *http.Request) error {
			ctx := r.Context()
			switch {
			case r.URL.Path == "/revoke" && fixed:
				return errors.Join(db.Set(ctx, "revoked", 1, 0).Err(), db.Del(ctx, "valid:k1").Err())
			case r.URL.Path == "/revoke":
				return db.Set(ctx, "revoked", 1, 0).Err()
			case db.Exists(ctx, "valid:k1").Val() == 0 && db.Exists(ctx, "revoked").Val() == 1:
				return errors.New("revoked")
			}
			return db.Set(ctx, "valid:k1", 1, 0).Err()
		}, "/use", "/revoke"), func(s *servicetest.Service) {
			s.Caches = []string{"valid:*"}
			s.Final = []int{http.StatusInternalServerError}
		})
	}
	wantOnlyInFaulty(t, only(), program, "POST /use gets another answer without the cache when: no fault")
}

func TestLateRepeatIsNotBlamedOnAColdCache(t *testing.T) {
	painting := onRedisFlow(func(db *redis.Client, colour string) error { return do(db, "set", "colour", colour).Err() }, "/red", "/blue")
	report, err := servicetest.Explore(only(), changed(painting, func(s *servicetest.Service) { s.Caches = []string{"page:*"} }))
	if err != nil {
		t.Fatal(err)
	}
	mustShow(t, fmt.Sprint(report.CrashTable), `sent again DIFFERS
		with a cold cache ok`)
}

func TestEncodedRecordWithAnIDIsNotTakenForChecked(t *testing.T) {
	type file struct {
		ID, Name  string
		Downloads int
	}
	_, _, report, err := servicetest.Settled(onRedis(func(db *redis.Client, r *http.Request) error {
		var encoded bytes.Buffer
		err := gob.NewEncoder(&encoded).Encode(file{rand.Text(), "report", 2})
		return errors.Join(err, db.Set(r.Context(), "file", encoded.Bytes(), 0).Err())
	}, "/upload"))
	mustContain(t, fmt.Sprint(report, err), "not checked, since they differ even without a fault: redis:file.value")
}

func TestRepeatsThatAStandardMakesHarmlessAreNoOutcome(t *testing.T) {
	wantOutcomes(t, only(faults.Crash), onRedis(func(_ *redis.Client, r *http.Request) error {
		for _, c := range []struct{ method, path, body string }{
			{http.MethodPost, "/token", `{"grant_type": "client_credentials"}`},
			{http.MethodPost, "/graphql", `{"query": "{ template { text } }"}`},
			{http.MethodPut, "/drafts/welcome", "Hello"},
		} {
			request, _ := http.NewRequestWithContext(r.Context(), c.method, "http://mail.example"+c.path, strings.NewReader(c.body))
			answer, err := http.DefaultClient.Do(request)
			if err != nil {
				return err
			}
			answer.Body.Close()
			if answer.StatusCode != http.StatusOK {
				return fmt.Errorf("%s: %s", c.path, answer.Status)
			}
		}
		return nil
	}, "/pay"))
}
