//go:build fencepost_integration

package queuetest_test

// An endpoint with a store of keys and an outbox, both correct unless a bug is selected.

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/queuetest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

const (
	failsOpen         bug = "takes an error of its store for a new key"
	checksThenActs    bug = "looks a key up, and does not claim it"
	claimsForGood     bug = "claims a key without a lease"
	storesFailure     bug = "replays a failure for good"
	acceptsInFlight   bug = "accepts a request whose key is only claimed"
	recordsNothing    bug = "leaves its claim in place of a record"
	releasesAnyState  bug = "deletes its key after a failure, whatever that has become"
	deletesFirst      bug = "removes a message before it sends it"
	relayDies         bug = "ends its relay at an error"
	insertsEachTime   bug = "gives each copy a document of its own"
	staysUnavailable  bug = "refuses everything after an error"
	startsWithoutKeys bug = "does without its store if that fails at the start"
	clearsBatch       bug = "removes all messages once it has sent the first"
	skipsLateRows     bug = "moves its cursor past a row that is not yet visible"
)

var (
	dedupClaims  = queuetest.ServiceClaims{Recovery: 8 * time.Second, Deduplicates: true}
	outboxClaims = queuetest.ServiceClaims{Recovery: 8 * time.Second}
	strictClaims = queuetest.ServiceClaims{Recovery: 8 * time.Second, NeverRepeats: true}
)

func keyed(id string) *http.Request {
	r := httptest.NewRequest(http.MethodPost, "/pay", nil)
	r.Header.Set("Idempotency-Key", id)
	return r
}

func charge(id string) bool {
	response, err := (&http.Client{Timeout: 2 * time.Second}).Post("http://bank.example/charges", "text/plain", strings.NewReader(id))
	return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
}

func newRedis(addr string) *redis.Client {
	return redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1, ReadTimeout: time.Second, DisableIdentity: true})
}

type endpoint struct {
	db     *redis.Client
	bug    bug
	broken bool
}

func openEndpoint(b bug) func(*simtest.World) queuetest.Service {
	return func(w *simtest.World) queuetest.Service {
		addr := simredis.New(w, simredis.Options{}).Addr()
		return queuetest.Service{
			Handler: func(context.Context, *simtest.Process) (http.Handler, error) {
				db := newRedis(addr)
				if b == startsWithoutKeys && db.Ping(context.Background()).Err() != nil {
					return http.HandlerFunc(chargeEachCopy), nil
				}
				return &endpoint{db: db, bug: b}, nil
			},
			Request: keyed,
			Host:    "bank.example",
		}
	}
}

func chargeEachCopy(w http.ResponseWriter, r *http.Request) {
	if !charge(r.Header.Get("Idempotency-Key")) {
		w.WriteHeader(http.StatusBadGateway)
	}
}

func (e *endpoint) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.WriteHeader(e.pay(context.Background(), r.Header.Get("Idempotency-Key")))
}

func (e *endpoint) pay(ctx context.Context, key string) (status int) {
	lease := 5 * time.Second
	if e.bug == claimsForGood {
		lease = 0
	}
	claim := "claimed by " + rand.Text()
	var state string
	var err error
	if e.bug == checksThenActs {
		state, err = e.db.Get(ctx, key).Result()
	} else {
		state, err = e.db.SetArgs(ctx, key, claim, redis.SetArgs{Mode: "NX", Get: true, TTL: lease}).Result()
	}
	claimed := strings.HasPrefix(state, "claimed")
	failed := err != nil && err != redis.Nil
	e.broken = e.broken || (failed && e.bug == staysUnavailable)
	switch {
	case e.broken, failed && e.bug != failsOpen:
		return http.StatusServiceUnavailable
	case state == "done", claimed && (e.bug == acceptsInFlight || e.bug == recordsNothing):
		return http.StatusOK
	case claimed:
		return http.StatusConflict
	case state == "failed":
		return http.StatusBadGateway
	case charge(key):
		if e.bug != recordsNothing {
			e.db.Set(ctx, key, "done", 0)
		}
		return http.StatusOK
	case e.bug == storesFailure:
		e.db.Set(ctx, key, "failed", 0)
	case e.bug == releasesAnyState:
		e.db.Del(ctx, key)
	default:
		e.db.Eval(ctx, `if redis.call('get', KEYS[1]) == ARGV[1] then redis.call('del', KEYS[1]) end`, []string{key}, claim)
	}
	return http.StatusBadGateway
}

// openOutbox adapts a relay whose requests are written straight into its store.
func openOutbox(b bug) func(*simtest.World) queuetest.Service {
	return func(w *simtest.World) queuetest.Service {
		addr := simredis.New(w, simredis.Options{}).Addr()
		return queuetest.Service{
			Run: func(ctx context.Context, _ *simtest.Process) error {
				for db := newRedis(addr); pause(ctx, 2*time.Second); {
					if err := relay(ctx, db, b); err != nil && b == relayDies {
						<-ctx.Done()
					}
				}
				return nil
			},
			Send: func(ctx context.Context, _ *simtest.Process, _, id string) error {
				db := newRedis(addr)
				defer db.Close()
				return db.RPush(ctx, "outbox", id).Err()
			},
			Host: "bank.example",
		}
	}
}

func relay(ctx context.Context, db *redis.Client, b bug) error {
	ids, err := db.LRange(ctx, "outbox", 0, -1).Result()
	if len(ids) == 0 || !db.SetNX(ctx, "relaying", 1, 3*time.Second).Val() {
		return err
	}
	for _, id := range ids {
		if b == deletesFirst {
			db.LRem(ctx, "outbox", 0, id)
		}
		if charge(id) {
			if b == clearsBatch {
				db.LTrim(ctx, "outbox", int64(len(ids)), -1)
			}
			err = errors.Join(err, db.LRem(ctx, "outbox", 0, id).Err())
		} else if b == deletesFirst {
			db.RPush(ctx, "outbox", id)
		}
	}
	return err
}

// openLog adapts an outbox whose rows get a number first, and become visible later, as in SQL.
func openLog(b bug) func(*simtest.World) queuetest.Service {
	return func(w *simtest.World) queuetest.Service {
		addr := simredis.New(w, simredis.Options{}).Addr()
		return queuetest.Service{
			Handler: func(ctx context.Context, _ *simtest.Process) (http.Handler, error) {
				db := redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1, ReadTimeout: 4 * time.Second, DisableIdentity: true})
				go func() {
					for pause(ctx, 2*time.Second) {
						relayLog(ctx, db, b)
					}
				}()
				return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					number, err := db.Incr(ctx, "sequence").Result()
					row := redis.Z{Score: float64(number), Member: r.Header.Get("Idempotency-Key")}
					if err != nil || db.ZAdd(ctx, "log", row).Err() != nil {
						w.WriteHeader(http.StatusServiceUnavailable)
					}
				}), nil
			},
			Request: keyed,
			Host:    "bank.example",
		}
	}
}

func relayLog(ctx context.Context, db *redis.Client, b bug) {
	after := "0"
	if b == skipsLateRows {
		after = cmp.Or(db.Get(ctx, "cursor").Val(), after)
	}
	for _, row := range db.ZRangeByScoreWithScores(ctx, "log", &redis.ZRangeBy{Min: "(" + after, Max: "+inf"}).Val() {
		if !charge(row.Member.(string)) {
			return
		}
		if b == skipsLateRows {
			db.Set(ctx, "cursor", row.Score, 0)
		} else {
			db.ZRem(ctx, "log", row.Member)
		}
	}
}

type credit struct {
	ID    string `bson:"_id"`
	Event string
}

// openLedger adapts an endpoint whose effect is its own record.
func openLedger(b bug) func(*simtest.World) queuetest.Service {
	return func(w *simtest.World) queuetest.Service {
		return queuetest.Service{
			Handler: func(_ context.Context, p *simtest.Process) (http.Handler, error) {
				credits := simmongo.Database(p).Collection("credits")
				return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					key := r.Header.Get("Idempotency-Key")
					document := credit{key, key}
					if b == insertsEachTime {
						if credits.FindOne(r.Context(), bson.M{"event": key}).Err() == nil {
							return
						}
						document.ID = bson.NewObjectID().Hex()
					}
					if _, err := credits.InsertOne(r.Context(), document); err != nil && !mongo.IsDuplicateKeyError(err) {
						w.WriteHeader(http.StatusServiceUnavailable)
					}
				}), nil
			},
			Request: keyed,
			Count: func(id string) (count int) {
				for _, c := range simmongo.Documents[credit](w, "credits") {
					if c.Event == id {
						count++
					}
				}
				return count
			},
		}
	}
}

func exploreService(t *testing.T, options simtest.Options, claims queuetest.ServiceClaims, open func(*simtest.World) queuetest.Service) *simtest.Report {
	t.Helper()
	report, err := queuetest.ExploreService(options, claims, open)
	if err != nil {
		t.Fatal(err)
	}
	return report
}

var searchRuns = flag.Int("runs", simtest.NoRuns, "Options.Runs for the correct services, whose general search is slow")

func TestCorrectServicesPass(t *testing.T) {
	long.Only(t)
	for name, c := range map[string]struct {
		claims     queuetest.ServiceClaims
		open       func(*simtest.World) queuetest.Service
		afterCrash string
	}{
		"endpoint": {dedupClaims, openEndpoint(none), "twice"},
		"outbox":   {outboxClaims, openOutbox(none), "twice"},
		"ledger":   {strictClaims, openLedger(none), "ok"},
	} {
		t.Run(name, func(t *testing.T) {
			report := exploreService(t, simtest.Options{Runs: *searchRuns}, c.claims, c.open)
			mustPass(t, report)
			wantLabel(t, report, "at the effect", "crash", c.afterCrash)
			wantLabel(t, report, "before the effect", "no fault", "ok")
		})
	}
}

func TestOutboxThatWaitsForLateRowsPasses(t *testing.T) {
	mustPass(t, exploreService(t, only(faults.Stall), outboxClaims, openLog(none)))
}

func TestEachRowOfAServiceFindsItsBug(t *testing.T) {
	for i, c := range []struct {
		bug                              bug
		open                             func(bug) func(*simtest.World) queuetest.Service
		claims                           queuetest.ServiceClaims
		kind                             faults.Kind
		invariant, window, column, label string
	}{
		{failsOpen, openEndpoint, dedupClaims, faults.LoseCall, queuetest.EffectsHappenOnce, "sent again", "lost request", "TWICE"},
		{failsOpen, openEndpoint, dedupClaims, faults.LoseCall, queuetest.EffectsHappenOnce, "two at once", "lost request", "TWICE"},
		{checksThenActs, openEndpoint, dedupClaims, faults.SetClock, queuetest.EffectsHappenOnce, "two at once", "no fault", "TWICE"},
		{recordsNothing, openEndpoint, dedupClaims, faults.SetClock, queuetest.EffectsHappenOnce, "sent again", "no fault", "TWICE"},
		{releasesAnyState, openEndpoint, dedupClaims, faults.Stall, queuetest.EffectsHappenOnce, "after a failure", "stalled call", "TWICE"},
		{startsWithoutKeys, openEndpoint, dedupClaims, faults.LoseCall, queuetest.EffectsHappenOnce, "at start-up", "lost request", "TWICE"},
		{skipsLateRows, openLog, outboxClaims, faults.Stall, queuetest.EffectsHappen, "among others", "stalled call", "LOST"},
		{clearsBatch, openOutbox, outboxClaims, faults.Crash, queuetest.EffectsHappen, "among others", "crash", "LOST"},
		{none, openEndpoint, strictClaims, faults.Crash, queuetest.EffectsHappenOnce, "at the effect", "crash", "TWICE"},
		{insertsEachTime, openLedger, dedupClaims, faults.Stall, queuetest.EffectsHappenOnce, "two at once", "stalled call", "TWICE"},
		{claimsForGood, openEndpoint, dedupClaims, faults.Crash, queuetest.RequestsAreAccepted, "before the effect", "crash", "STUCK"},
		{storesFailure, openEndpoint, dedupClaims, faults.SetClock, queuetest.RequestsAreAccepted, "after a failure", "no fault", "STUCK"},
		{acceptsInFlight, openEndpoint, dedupClaims, faults.Crash, queuetest.EffectsHappen, "before the effect", "crash", "LOST"},
		{deletesFirst, openOutbox, outboxClaims, faults.Crash, queuetest.EffectsHappen, "before the effect", "crash", "LOST"},
		{staysUnavailable, openEndpoint, dedupClaims, faults.LoseCall, queuetest.ReplicasRecover, "before the effect", "lost request", "HALTED"},
		{relayDies, openOutbox, outboxClaims, faults.LoseCall, queuetest.ReplicasRecover, "after the effect", "lost request", "HALTED"},
	} {
		t.Run(string(c.bug)+", "+c.window, func(t *testing.T) {
			long.MostCases(t, i)
			options := only(c.kind)
			if c.bug == relayDies {
				options = checking(c.kind)
			}
			report := exploreService(t, options, c.claims, c.open(c.bug))
			wantLabel(t, report, c.window, c.column, c.label)
			replay := exploreService(t, simtest.Options{Plan: report.CrashTable.Cell(c.window, c.column).FullPlan}, c.claims, c.open(c.bug))
			if len(replay.Failures) != 1 || replay.Failures[0].Violation.Property != c.invariant {
				t.Errorf("only %q may find it, but the cell's plan gives %v", c.invariant, replay.Failures)
			}
		})
	}
}

func TestUnavoidableRepeatExcusesNoFurtherOne(t *testing.T) {
	const plan = "crash process=replica-1 point=http.bank.example position=unanswered span=1s\nscene sent-again"
	mustPass(t, exploreService(t, simtest.Options{Plan: plan}, dedupClaims, openEndpoint(none)))
	report := exploreService(t, simtest.Options{Plan: plan + "\nlose-request process=replica-2 point=redis.set occurrence=6"}, dedupClaims, openEndpoint(failsOpen))
	if len(report.Failures) != 1 || report.Failures[0].Violation.Property != queuetest.EffectsHappenOnce {
		t.Errorf("%s: %v", report.Status, report.Failures)
	}
}

// The checkup stops replica-2. Only an effect of that replica may then lack its record.
func TestStopOfTheCheckupExcusesOnlyItsOwnRepeats(t *testing.T) {
	for _, doublesAlone := range []bool{false, true} {
		report := exploreService(t, simtest.Options{Plan: "scene one-request"}, dedupClaims, func(*simtest.World) queuetest.Service {
			var accepted []string
			sent, alone := 0, false
			return queuetest.Service{
				Run: func(ctx context.Context, p *simtest.Process) error {
					for pause(ctx, time.Second) {
						if sent < len(accepted) && (alone || p.Name() == "replica-2") {
							id := accepted[sent]
							sent++
							if charge(id) && alone && doublesAlone {
								charge(id)
							}
						}
					}
					sent-- // its last record is lost
					alone = true
					return nil
				},
				Send: func(_ context.Context, _ *simtest.Process, _, id string) error {
					if !slices.Contains(accepted, id) {
						accepted = append(accepted, id)
					}
					return nil
				},
				Host: "bank.example",
			}
		})
		if failed := len(report.Failures) > 0; failed != doublesAlone {
			t.Errorf("doubles when alone: %t; failures: %v", doublesAlone, report.Failures)
		}
	}
}

func TestEffectThatTheUserCountsAtAHostHasItsAuthor(t *testing.T) {
	report := exploreService(t, only(faults.Crash, faults.LoseReply), dedupClaims, func(w *simtest.World) queuetest.Service {
		service, charges := openEndpoint(none)(w), map[string]int{}
		service.Reply = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			id, _ := io.ReadAll(r.Body) // it is in memory
			charges[string(id)]++
		})
		service.Count = func(id string) int { return charges[id] }
		return service
	})
	mustPass(t, report)
	wantLabel(t, report, "at the effect", "crash", "twice")
}

func TestStuckKeyIsReportedWithItsLastAnswer(t *testing.T) {
	report := exploreService(t, simtest.Options{Plan: "scene effect-fails"}, dedupClaims, openEndpoint(storesFailure))
	mustContain(t, report.Failures[0].Violation.What, "request-1 is not accepted within 8s", "the last answer: status 502")
}

func TestReplicaThatIsGoneDoesNotGiveTheLastAnswer(t *testing.T) {
	const plan = "crash process=replica-1 point=redis.set position=unanswered\nscene one-request"
	for _, recovery := range []time.Duration{8 * time.Second, 9 * time.Second} { // either replica has the last try
		claims := queuetest.ServiceClaims{Recovery: recovery, Deduplicates: true}
		report := exploreService(t, simtest.Options{Plan: plan}, claims, openEndpoint(claimsForGood))
		mustContain(t, report.Failures[0].Violation.What, "the last answer: status 409")
	}
}

func TestEffectThatTheHostCannotSeeIsExplained(t *testing.T) {
	report := exploreService(t, simtest.Options{Plan: "scene one-request"}, dedupClaims, func(w *simtest.World) queuetest.Service {
		service := openEndpoint(none)(w)
		service.Request = func(string) *http.Request { return keyed("always the same") }
		return service
	})
	mustContain(t, report.Failures[0].Violation.What, "no request to bank.example, other than a GET, has had its ID")
}

func TestInvalidServiceIsNamed(t *testing.T) {
	for want, change := range map[string]func(*queuetest.Service){
		"one of Program, Handler and Run": func(s *queuetest.Service) { s.Handler = nil },
		"one of Request and Send":         func(s *queuetest.Service) { s.Request = nil },
		"Host or Count":                   func(s *queuetest.Service) { s.Host = "" },
		"Endpoint.Port":                   func(s *queuetest.Service) { s.Port = -1 },
	} {
		_, err := queuetest.ExploreService(tableOnly, dedupClaims, func(w *simtest.World) queuetest.Service {
			service := openEndpoint(none)(w)
			change(&service)
			return service
		})
		if !errors.Is(err, simtest.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
	if _, err := queuetest.ExploreService(tableOnly, queuetest.ServiceClaims{}, openEndpoint(none)); !errors.Is(err, simtest.ErrInvalid) {
		t.Errorf("claims without Recovery: %v", err)
	}
}
