//go:build fencepost_integration

package servicetest_test

// What the stores add to the state besides rows and documents, and which of their numbers vary.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// execute stops at the first statement that fails. It takes an error with "already" for success.
func execute(ctx context.Context, url string, statements []string) error {
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	for _, statement := range statements {
		_, err := conn.Exec(ctx, statement)
		if err != nil && strings.Contains(err.Error(), "already") {
			return nil
		} else if err != nil {
			return err
		}
	}
	return nil
}

// onPostgres runs some statements at each start, and others for each request.
func onPostgres(server *simpostgres.Server, atStart []string, perRequest ...string) opener {
	return func(w *simtest.World) servicetest.Service {
		url := server.In(w).URL()
		service := api(func(_ *simtest.Process, _ http.ResponseWriter, r *http.Request) error {
			return execute(r.Context(), url, perRequest)
		}, "/pay")
		serve := service.Funcs["api"]
		service.Funcs["api"] = func(ctx context.Context, p *simtest.Process) error {
			if err := execute(ctx, url, atStart); err != nil {
				return err
			}
			return serve(ctx, p)
		}
		return service
	}
}

func TestGapInASequenceIsNoOutcome(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: `create table contacts (
		id serial, small smallserial, falling int generated always as identity (increment -3), number int unique)`})
	migration := []string{
		"create table if not exists versions (id serial, version int unique)",
		"begin", "insert into versions (version) values (1) on conflict do nothing", "commit",
	}
	open := onPostgres(server, migration,
		"begin", "insert into contacts (number) select generate_series(1, 60) on conflict do nothing", "commit")
	table := wantOutcomes(t, only(faults.Crash), open).CrashTable
	mustContain(t, table.String(), "contacts.falling, contacts.id, contacts.small, versions.id")
}

func TestEachSequenceAndRoundHasNumbersOfItsOwn(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create sequence a; create sequence b; create sequence tiny maxvalue 2"})
	draw := func(round int) (numbers []int) {
		_, err := simtest.Explore(simtest.Options{Plan: "\n"}, func(w *simtest.World) {
			db := server.In(w)
			if round > 0 {
				db.Exec(fmt.Sprintf("select information_schema.fencepost_vary_numbers(%d)", round))
			}
			db.Exec("create sequence late; select nextval('tiny'), nextval('tiny')")
			numbers = simpostgres.Values[int](db, "select nextval(name::regclass) from unnest('{a, b, late}'::text[]) name")
			w.Go("idle", func(context.Context, *simtest.Process) error { return nil })
			w.Finally("the run ends", func() error { return nil })
		})
		if err != nil {
			t.Fatal(err)
		}
		return numbers
	}
	all := slices.Sorted(slices.Values(slices.Concat([]int{1}, draw(1), draw(2))))
	for i := 1; i < len(all); i++ {
		if all[i]-all[i-1] < 1000 {
			t.Errorf("the numbers %v are too close", all)
		}
	}
	if later := draw(0); !slices.Equal(later, []int{1, 1, 1}) {
		t.Errorf("a later run draws %v", later)
	}
}

func TestStoredBackendPIDIsARandomID(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table visits (name text unique, session int default pg_backend_pid())"})
	table := wantOutcomes(t, only(faults.Crash), onPostgres(server, nil, "insert into visits values ('ann') on conflict do nothing")).CrashTable
	mustContain(t, table.String(), "compared by what they refer to: visits.session")
}

func TestMigrationWithoutATransactionLosesItsIndex(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{})
	const (
		table = "create table orders (ref text unique)"
		index = "create index by_ref on orders (ref)"
		order = "insert into orders values ('a') on conflict do nothing"
	)
	faulty := wantOutcomes(t, only(faults.Crash), onPostgres(server, []string{table, index}, order),
		`schema lacks its definition with index "by_ref"`)
	mustContain(t, faulty.CrashTable.String(), "CREATE INDEX by_ref ON public.orders")
	wantOutcomes(t, only(faults.Crash), onPostgres(server, []string{"begin", table, index, "commit"}, order))
}

func TestInvalidIndexIsListedAndDropped(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table orders (ref int); insert into orders values (1), (1)"})
	open := changed(onPostgres(server, nil, "create unique index concurrently once on orders (ref)"), func(s *servicetest.Service) {
		s.Final = []int{http.StatusInternalServerError}
	})
	for range 2 {
		report, err := servicetest.Explore(only(), open)
		if err != nil {
			t.Fatal(err)
		}
		mustContain(t, fmt.Sprint(report.CrashTable.Reference), `schema: 1 new definition with index "once", valid false`)
	}
}

// PostgreSQL refuses that command once its transaction has written, also in a trigger of ours.
func TestIndexIsDroppedConcurrentlyAndRestored(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table orders (ref int); create index by_ref on orders (ref)"})
	report := wantOutcomes(t, only(), onPostgres(server, nil, "drop index concurrently if exists by_ref"))
	mustContain(t, fmt.Sprint(report.CrashTable.Reference), "POST /pay is accepted", "schema")
}

func TestMaterializedViewIsPartOfTheState(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: `create table orders (ref int unique);
		create materialized view shown as table orders; create materialized view unfilled as table orders with no data`})
	const insert = "do $$ begin insert into orders values (1); exception when unique_violation then raise 'already'; end $$"
	wantOutcomes(t, only(faults.Crash), onPostgres(server, nil, insert, "refresh materialized view shown"), "shown lacks its row")
}

func TestEachDatabaseOfARealRedisIsPartOfTheState(t *testing.T) {
	server := twins.Redis(t, simredis.Options{})
	wantFindings(t, only(), func(w *simtest.World) servicetest.Service {
		addr := server.In(w).Addr()
		return api(func(_ *simtest.Process, _ http.ResponseWriter, r *http.Request) error {
			first, last := redis.NewClient(&redis.Options{Addr: addr}), redis.NewClient(&redis.Options{Addr: addr, DB: 15})
			defer first.Close()
			defer last.Close()
			return errors.Join(first.Incr(r.Context(), "first").Err(), last.Incr(r.Context(), "last").Err())
		}, "/pay")
	}, "a repeat of POST /pay affects redis:first, redis:last")
}

func TestValidatorOfMongoDBIsPartOfTheState(t *testing.T) {
	program := func(fixed bool) opener {
		return func(*simtest.World) servicetest.Service {
			return api(func(p *simtest.Process, _ http.ResponseWriter, r *http.Request) error {
				db := simmongo.Database(p)
				_, err := db.Collection("orders").InsertOne(r.Context(), bson.M{"_id": 1, "cents": 5})
				isRepeat := mongo.IsDuplicateKeyError(err)
				if err == nil || (isRepeat && fixed) {
					validator := bson.M{"cents": bson.M{"$gt": 0}}
					err = db.RunCommand(r.Context(), bson.D{{Key: "collMod", Value: "orders"}, {Key: "validator", Value: validator}}).Err()
				} else if isRepeat {
					return nil
				}
				return err
			}, "/pay")
		}
	}
	mustContain(t, printed(t, likely(faults.Crash), program(false)), "schema lacks its definition", `object "options", object_name "orders"`)
	wantOutcomes(t, likely(faults.Crash), program(true))
}

func TestIndexOfMongoDBIsPartOfTheState(t *testing.T) {
	program := func(fixed bool) opener {
		return func(*simtest.World) servicetest.Service {
			return api(func(p *simtest.Process, _ http.ResponseWriter, r *http.Request) error {
				orders := simmongo.Database(p).Collection("orders")
				_, err := orders.InsertOne(r.Context(), bson.M{"_id": 1})
				isRepeat := mongo.IsDuplicateKeyError(err)
				if err == nil || (isRepeat && fixed) {
					_, err = orders.Indexes().CreateOne(r.Context(), mongo.IndexModel{Keys: bson.M{"ref": 1}})
				} else if isRepeat {
					return nil
				}
				return err
			}, "/pay")
		}
	}
	faulty := wantOutcomes(t, only(faults.Crash), program(false), `schema lacks its definition with collection "orders"`)
	mustContain(t, faulty.CrashTable.String(), "ref_1")
	wantOutcomes(t, only(faults.Crash), program(true))
}
