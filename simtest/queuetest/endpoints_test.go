//go:build fencepost_integration

package queuetest_test

// Services whose bugs need another workload, and correct ones that are unlike the others.

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/queuetest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

const (
	loserUnlocks       bug = "deletes the lock of a key that it has not got"
	ownerIsTheHost     bug = "locks a key in the name of its host"
	recordsWithRequest bug = "records with the context of the request"
	relayLosesJobs     bug = "pops a job, and then pushes it"
	senderGivesUp      bug = "never sends if its first call has failed"

	hasShortTimeout bug = "waits half a second for its bank"
	compresses      bug = "compresses its charge"
	asksForAQuote   bug = "asks for a quote first"
	replaysErrors   bug = "replays its errors"
)

// onStore adapts a handler that has a Redis client.
func onStore(serve func(db *redis.Client, p *simtest.Process, r *http.Request, key string) (status int)) func(*simtest.World) (queuetest.Service, *simredis.Redis) {
	return func(w *simtest.World) (queuetest.Service, *simredis.Redis) {
		server := simredis.New(w, simredis.Options{})
		handler := func(_ context.Context, p *simtest.Process) (http.Handler, error) {
			db := newRedis(server.Addr())
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.WriteHeader(serve(db, p, r, r.Header.Get("Idempotency-Key")))
			}), nil
		}
		return queuetest.Service{Handler: handler, Request: keyed, Host: "bank.example"}, server
	}
}

func statusOf(ok bool) int {
	if ok {
		return http.StatusOK
	}
	return http.StatusBadGateway
}

func (b bug) charge(key string) bool {
	post := func(path, encoding string, body []byte) bool {
		client := &http.Client{Timeout: 2 * time.Second}
		if b == hasShortTimeout {
			client.Timeout = 500 * time.Millisecond
		}
		request, _ := http.NewRequest(http.MethodPost, "https://bank.example"+path, bytes.NewReader(body))
		request.Header.Set("Content-Encoding", encoding)
		response, err := client.Do(request)
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	}
	if b == compresses {
		var packed bytes.Buffer
		writer := gzip.NewWriter(&packed)
		writer.Write([]byte(key))
		writer.Close()
		return post("/charges", "gzip", packed.Bytes())
	}
	return (b != asksForAQuote || post("/quotes", "", []byte(key))) && post("/charges", "", []byte(key))
}

// payUnderLock keeps the lock of a key apart from its record.
func (b bug) payUnderLock(db *redis.Client, p *simtest.Process, r *http.Request, key string) int {
	ctx, owner := context.Background(), rand.Text()
	if b == ownerIsTheHost {
		owner = p.Name()
	}
	const release = `if ARGV[2] == '1' or redis.call('get', KEYS[1]) == ARGV[1] then redis.call('del', KEYS[1]) end`
	defer db.Eval(ctx, release, []string{"lock:" + key}, owner, b == loserUnlocks)
	holder, err := db.SetArgs(ctx, "lock:"+key, owner, redis.SetArgs{Mode: "NX", Get: true, TTL: 5 * time.Second}).Result()
	if err != redis.Nil && holder != owner {
		return http.StatusConflict
	}
	if status, err := db.Get(ctx, key).Int(); err != redis.Nil {
		return cmp.Or(status, http.StatusServiceUnavailable)
	}
	status := statusOf(b.charge(key))
	record := ctx
	if b == recordsWithRequest {
		record = r.Context()
	}
	if status == http.StatusOK || b == replaysErrors {
		db.Set(record, key, status, 0)
	}
	return status
}

func openLocking(b bug) func(*simtest.World) queuetest.Service {
	return func(w *simtest.World) queuetest.Service {
		service, _ := onStore(b.payUnderLock)(w)
		service.IsEffect = func(_, path string) bool { return path == "/charges" }
		if b == replaysErrors {
			service.Final = []int{http.StatusBadGateway}
		}
		return service
	}
}

func TestSmallWorkloadsFindADoubleChargeWithoutAFault(t *testing.T) {
	for _, b := range []bug{loserUnlocks, ownerIsTheHost, recordsWithRequest} {
		t.Run(string(b), func(t *testing.T) {
			run := func(options simtest.Options) *simtest.Report {
				return exploreService(t, options, dedupClaims, openLocking(b))
			}
			report := run(only(faults.LoseReply))
			mustBreak(t, report, "no fault", "TWICE", queuetest.EffectsHappenOnce, run)
			mustContain(t, simtest.Describe(&report.Failures[0]), "This happens without any fault")
		})
	}
}

func TestOtherStylesOfEndpointAreNotAccused(t *testing.T) {
	long.Only(t)
	claims := dedupClaims
	for _, style := range []bug{hasShortTimeout, compresses, asksForAQuote, replaysErrors} {
		t.Run(string(style), func(t *testing.T) {
			mustPass(t, exploreService(t, only(faults.LoseCall, faults.Terminate), claims, openLocking(style)))
		})
	}
}

func TestFinalErrorNeedsAReason(t *testing.T) {
	report := exploreService(t, simtest.Options{Plan: "scene one-request"}, dedupClaims, func(w *simtest.World) queuetest.Service {
		service := openLocking(replaysErrors)(w)
		service.Reply = http.NotFoundHandler()
		return service
	})
	if len(report.Failures) != 1 || report.Failures[0].Violation.Property != queuetest.RequestsAreAccepted {
		t.Error(report.Failures)
	}
}

func TestRepeatInEveryCheckupHidesNoOtherBug(t *testing.T) {
	report := exploreService(t, only(faults.LoseCall), dedupClaims, func(w *simtest.World) queuetest.Service {
		service, _ := onStore(func(_ *redis.Client, _ *simtest.Process, _ *http.Request, key string) int {
			charge(key)
			return http.StatusOK
		})(w)
		return service
	})
	wantLabel(t, report, "sent again", "no fault", "TWICE")
	wantLabel(t, report, "at start-up", "no fault", "same")
	wantLabel(t, report, "at the effect", "lost request", "LOST")
}

func TestUndoneEffectNamesItsCall(t *testing.T) {
	report := exploreService(t, only(faults.LoseCall), outboxClaims, func(w *simtest.World) queuetest.Service {
		service, server := onStore(func(db *redis.Client, _ *simtest.Process, r *http.Request, key string) int {
			cart, err := db.Get(r.Context(), "cart").Result()
			return statusOf((err == nil || err == redis.Nil) && db.Set(r.Context(), "cart", cart+key, 0).Err() == nil)
		})(w)
		service.Count = func(id string) int {
			cart, _ := server.Get("cart")
			return strings.Count(cart, id)
		}
		return service
	})
	mustContain(t, report.Failures[0].Violation.What, "at redis.set has undone it")
	if text := report.CrashTable.String(); strings.Contains(text, "HALTED") {
		t.Error(text)
	}
}

func TestSecondEffectIsCountedBesideTheHost(t *testing.T) {
	report := exploreService(t, only(faults.Crash), dedupClaims, func(w *simtest.World) queuetest.Service {
		service, server := onStore(func(db *redis.Client, _ *simtest.Process, r *http.Request, key string) int {
			fresh, err := db.SetNX(r.Context(), key, "paid", 0).Result()
			return statusOf(err == nil && (!fresh || charge(key)))
		})(w)
		service.Effects = map[string]func(string) int{"record": func(id string) int { return len(server.Do("keys", id)) }}
		return service
	})
	wantLabel(t, report, "before the effect", "no fault", "ok")
	wantLabel(t, report, "at the effect", "crash", "LOST")
}

// openPipeline has a relay and two senders behind its replicas.
func openPipeline(b bug, workers ...[]string) func(*simtest.World) queuetest.Service {
	return func(w *simtest.World) queuetest.Service {
		service, server := onStore(func(db *redis.Client, _ *simtest.Process, r *http.Request, key string) int {
			return statusOf(db.LPush(r.Context(), "outbox", key).Err() == nil)
		})(w)
		w.Go("relay", func(ctx context.Context, _ *simtest.Process) error {
			for db := newRedis(server.Addr()); pause(ctx, time.Second); {
				if b != relayLosesJobs {
					db.LMove(ctx, "outbox", "jobs", "right", "left")
				} else if id := db.RPop(ctx, "outbox").Val(); id != "" {
					db.LPush(ctx, "jobs", id)
				}
			}
			return nil
		})
		send := func(ctx context.Context, _ *simtest.Process) error {
			db := newRedis(server.Addr())
			if db.Ping(ctx).Err() != nil && b == senderGivesUp {
				<-ctx.Done()
			}
			for pause(ctx, time.Second) {
				if id := db.LIndex(ctx, "jobs", -1).Val(); id != "" && charge(id) {
					db.LRem(ctx, "jobs", 0, id)
				}
			}
			return nil
		}
		w.Go("sender-1", send)
		w.Go("sender-2", send)
		service.Workers = workers
		return service
	}
}

func TestProcessesBehindTheReplicasGetFaultsOrAreNamed(t *testing.T) {
	workers := [][]string{{"relay"}, {"sender-1", "sender-2"}}
	options := only(faults.Crash, faults.Terminate, faults.LoseCall)
	mustPass(t, exploreService(t, options, outboxClaims, openPipeline(none, workers...)))
	wantLabel(t, exploreService(t, only(faults.Crash), outboxClaims, openPipeline(relayLosesJobs, workers...)), "in other processes", "crash", "LOST")
	wantLabel(t, exploreService(t, checking(faults.LoseCall), outboxClaims, openPipeline(senderGivesUp, workers...)), "at start-up", "lost request", "HALTED")
	unnamed := exploreService(t, only(faults.LoseReply), outboxClaims, openPipeline(relayLosesJobs))
	mustContain(t, unnamed.CrashTable.String(), "not checked: the process relay. It needs its name in the adapter's Workers.")
}

// Without a unique index, two upserts that both miss both insert.
func TestStoreRaceFindsAnUpsertWithoutItsIndex(t *testing.T) {
	for field, label := range map[string]string{"_id": "ok", "event": "TWICE"} {
		report := exploreService(t, only(faults.TornUpsert), dedupClaims, func(w *simtest.World) queuetest.Service {
			service, _ := onStore(func(_ *redis.Client, p *simtest.Process, _ *http.Request, key string) int {
				update := bson.M{"$set": bson.M{"event": key}}
				_, err := simmongo.Database(p).Collection("credits").UpdateOne(context.Background(), bson.M{field: key}, update, options.UpdateOne().SetUpsert(true))
				return statusOf(err == nil)
			})(w)
			service.Count = func(id string) int {
				return len(slices.DeleteFunc(simmongo.Documents[bson.M](w, "credits"), func(c bson.M) bool { return c["event"] != id }))
			}
			return service
		})
		wantLabel(t, report, "two at once", "store race", label)
	}
}
