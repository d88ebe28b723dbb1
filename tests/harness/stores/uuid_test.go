//go:build fencepost_integration

package stores

import (
	"context"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

// A printed plan is replayed on another server, after another Setup.
func TestUUIDsReplayOnAnotherServer(t *testing.T) {
	const insert = "insert into ids values (gen_random_uuid()), (uuid_generate_v4()), (public.gen_random_uuid())"
	fill := func(ctx context.Context, url string) error {
		conn := must(pgx.Connect(ctx, url))
		must(conn.Exec(ctx, insert))
		return conn.Close(ctx)
	}
	generate := func() (ids []string) {
		server := twins.Postgres(t, simpostgres.Options{Setup: fill, Schema: `create extension pgcrypto;
			create extension "uuid-ossp"; create table ids (id uuid primary key);` + insert})
		simtest.Check(t, simtest.Options{Plan: "\n"}, func(w *simtest.World) {
			db := server.In(w)
			w.Go("a", func(ctx context.Context, _ *simtest.Process) error { return fill(ctx, db.URL()) })
			w.Finally("read", func() error {
				ids = simpostgres.Values[string](db, "select id::text from ids")
				return nil
			})
		})
		return ids
	}
	if one, other := generate(), generate(); len(one) != 9 || !slices.Equal(one, other) {
		t.Errorf("want the same 9 UUIDs:\n%v\n%v", one, other)
	}
}

func TestTwoServersShareNoUUID(t *testing.T) {
	const schema = "create table ids as select gen_random_uuid()::text as id"
	one := twins.Postgres(t, simpostgres.Options{Schema: schema})
	other := twins.Postgres(t, simpostgres.Options{Schema: schema, Addr: "other.invalid:5432"})
	var ids []string
	simtest.Check(t, simtest.Options{Plan: "\n"}, func(w *simtest.World) {
		w.Never("unused")
		w.Go("a", func(context.Context, *simtest.Process) error { return nil })
		for _, db := range all(one.In(w), other.In(w)) {
			ids = append(ids, simpostgres.Values[string](db, "table ids union select gen_random_uuid()::text")...)
		}
	})
	if slices.Sort(ids); len(slices.Compact(slices.Clone(ids))) != 4 {
		t.Error("want 4 different UUIDs:", ids)
	}
}

func TestRandomBytesFollowTheSeed(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create extension pgcrypto"})
	generate := func(seed uint64) (one, two []byte) {
		simtest.Check(t, simtest.Options{Seed: seed, Plan: "\n"}, func(w *simtest.World) {
			db := server.In(w)
			w.Never("unused")
			w.Go("a", func(ctx context.Context, _ *simtest.Process) error {
				conn := must(pgx.Connect(ctx, db.URL()))
				if _, err := conn.Exec(ctx, "select gen_random_bytes(1025)"); err == nil {
					t.Error("pgcrypto refuses that length")
				}
				return conn.QueryRow(ctx, "select gen_random_bytes(20), gen_random_bytes(20)").Scan(&one, &two)
			})
		})
		return one, two
	}
	first, second := generate(1)
	again, _ := generate(1)
	other, _ := generate(2)
	if len(first) != 20 || !slices.Equal(first, again) || slices.Equal(first, second) || slices.Equal(first, other) {
		t.Errorf("first %x, second %x, again %x, with another seed %x", first, second, again, other)
	}
}
