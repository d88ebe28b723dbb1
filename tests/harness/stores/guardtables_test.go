//go:build fencepost_integration

package stores

// The crash tables of Fencepost's own guards, through the public adapter. They must agree with
// "When an effect can repeat" in docs/engine/idempotency.md.

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/durable"
	"github.com/fencepost-sim/fencepost/engine/idempotency/enginemongo"
	"github.com/fencepost-sim/fencepost/engine/idempotency/httpidem"
	"github.com/fencepost-sim/fencepost/engine/idempotency/mongoclaims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redisstore"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/queuetest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

var silent = slog.New(slog.DiscardHandler)

func keyedRequest(id string) *http.Request {
	r := httptest.NewRequest(http.MethodPost, "/payments", nil)
	r.Header.Set(httpidem.KeyHeader, id)
	return r
}

// serviceTable returns the table of a service that must keep its claims.
func serviceTable(t *testing.T, claims queuetest.ServiceClaims, open func(*simtest.World) queuetest.Service) *simtest.CrashTable {
	t.Helper()
	// The default budget would cut the table short on a busy machine.
	options := simtest.Options{Runs: simtest.NoRuns, Budget: 15 * time.Minute}
	report := must(queuetest.ExploreService(options, claims, open))
	t.Log(report.CrashTable)
	if len(report.Failures) > 0 {
		t.Fatal(simtest.Describe(&report.Failures[0]))
	}
	if report.Status != simtest.Passed {
		t.Errorf("%s: %q", report.Status, report.Reasons)
	}
	return report.CrashTable
}

// chargeCard is a handler whose effect is at a bank that checks no key.
func chargeCard(w http.ResponseWriter, r *http.Request) {
	bank := http.Client{Timeout: 2 * time.Second}
	response, err := bank.Post("http://bank.example/charges", "text/plain", strings.NewReader(r.Header.Get(httpidem.KeyHeader)))
	if err != nil || response.Body.Close() != nil || response.StatusCode != http.StatusOK {
		w.WriteHeader(http.StatusBadGateway)
	}
}

type guardOpener func(context.Context, *simtest.Process, idempotency.Config) (*idempotency.Guard, error)

func guardedEndpoint(open guardOpener) queuetest.Service {
	anybody := func(*http.Request) (string, error) { return "shop", nil }
	return queuetest.Service{
		Handler: func(ctx context.Context, p *simtest.Process) (http.Handler, error) {
			guard, err := open(ctx, p, idempotency.Config{Lease: 9 * time.Second, Logger: silent})
			if err != nil {
				return nil, err
			}
			return httpidem.New(guard, httpidem.Options{Tenant: anybody, Actor: anybody})(http.HandlerFunc(chargeCard)), nil
		},
		Request: keyedRequest,
		Host:    "bank.example",
	}
}

func TestClaimGuardsRepeatAnEffectOnlyAsDocumented(t *testing.T) {
	long.Only(t)
	for name, open := range map[string]func(*simtest.World) queuetest.Service{
		"Redis": func(w *simtest.World) queuetest.Service {
			addr := simredis.New(w, simredis.Options{}).Addr()
			return guardedEndpoint(func(ctx context.Context, _ *simtest.Process, config idempotency.Config) (*idempotency.Guard, error) {
				return redisstore.Init(ctx, redis.NewClient(&redis.Options{Addr: addr, ContextTimeoutEnabled: true}), "billing", config)
			})
		},
		"MongoDB": func(*simtest.World) queuetest.Service {
			return guardedEndpoint(func(ctx context.Context, p *simtest.Process, config idempotency.Config) (*idempotency.Guard, error) {
				return mongoclaims.Init(ctx, simmongo.Database(p), "billing", config)
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			table := serviceTable(t, queuetest.ServiceClaims{Recovery: 15 * time.Second, Deduplicates: true}, open)
			// The manual's causes: a crash, a pause or a store out of reach before the result is
			// stored, and a handler that fails after its effect.
			want := map[string][]string{
				"at the effect":    {"crash", "no restart", "freeze", "stalled call", "partition", "lost reply", "long outage"},
				"after the effect": {"crash", "no restart", "freeze", "partition"},
				"sent again":       nil,
			}
			for _, cell := range table.Cells {
				if columns, listed := want[cell.Window]; listed && slices.Contains(columns, cell.Fault) != (cell.Outcome == "twice") {
					t.Errorf("%s is %q: %s", cell.Anchor(), cell.Label(), cell.FullPlan)
				}
			}
		})
	}
}

func TestEnginemongoNeverRepeatsAnEffect(t *testing.T) {
	long.Only(t)
	type invoice struct{ Order string }
	orders := engine.NewTopic[invoice]("orders")
	options := engine.Options{ConsumerGroup: "billing", LockTimeout: 10 * time.Second, Logger: silent}
	// A dead worker's transaction blocks its event until the server aborts it, after 60 s.
	serviceTable(t, queuetest.ServiceClaims{Recovery: 90 * time.Second, NeverRepeats: true}, func(w *simtest.World) queuetest.Service {
		return queuetest.Service{
			Handler: func(ctx context.Context, p *simtest.Process) (http.Handler, error) {
				eng, err := simmongo.Engine(ctx, p, options)
				if err != nil {
					return nil, err
				}
				guard, err := enginemongo.Init(ctx, simmongo.Database(p), enginemongo.Options{})
				if err != nil {
					return nil, err
				}
				bill := enginemongo.Handler(guard, func(ctx context.Context, order engine.Event[invoice]) error {
					_, err := simmongo.Database(p).Collection("invoices").InsertOne(ctx, order.Data)
					return err
				})
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, bill)
				return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					id := r.Header.Get(httpidem.KeyHeader)
					if _, err := orders.Publish(r.Context(), eng, invoice{id}, engine.PublishOptions{Key: id}); err != nil {
						w.WriteHeader(http.StatusServiceUnavailable)
					}
				}), err
			},
			Request: keyedRequest,
			Count: func(id string) int {
				return len(slices.DeleteFunc(simmongo.Documents[invoice](w, "invoices"), func(i invoice) bool { return i.Order != id }))
			},
		}
	})
}

func TestDurableNeverRepeatsAnEffect(t *testing.T) {
	long.Only(t)
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table invoices (id text)", Setup: func(ctx context.Context, url string) error {
		pool := must(pgxpool.New(ctx, url))
		defer pool.Close()
		return durable.Migrate(ctx, pool)
	}})
	serviceTable(t, queuetest.ServiceClaims{Recovery: 10 * time.Second, NeverRepeats: true}, func(w *simtest.World) queuetest.Service {
		db := server.In(w)
		return queuetest.Service{
			Handler: func(ctx context.Context, _ *simtest.Process) (http.Handler, error) {
				executor, err := durable.NewPgxExecutor(must(pgxpool.New(ctx, db.URL())), durable.Options{})
				return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					event := durable.Event{ID: r.Header.Get(httpidem.KeyHeader), Topic: "orders"}
					_, err := executor.Consume(r.Context(), event, func(ctx context.Context, tx pgx.Tx) error {
						_, err := tx.Exec(ctx, "insert into invoices values ($1)", event.ID)
						return err
					})
					if err != nil {
						w.WriteHeader(http.StatusServiceUnavailable)
					}
				}), err
			},
			Request: keyedRequest,
			Count: func(id string) int {
				return len(simpostgres.Values[string](db, "select id from invoices where id = $1", id))
			},
		}
	})
}
