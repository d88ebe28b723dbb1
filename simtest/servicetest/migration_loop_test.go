//go:build fencepost_integration

package servicetest_test

// A tool runs all migrations from one line, so their calls differ only by the turn of its loop.

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

// migrations are safe to repeat.
func migrations(count int) (statements []string) {
	for i := range count {
		statements = append(statements, fmt.Sprintf("create table if not exists t%d (n int unique)", i))
	}
	return statements
}

func TestStartCrashesAtLaterTurnsOfAMigrationLoop(t *testing.T) {
	long.Only(t)
	server := twins.Postgres(t, simpostgres.Options{})
	const order = "insert into t0 values (1) on conflict do nothing"
	wantOutcomes(t, only(faults.Crash), onPostgres(server, migrations(4), order))

	// A restart takes this table for a sign that all is done, and skips the index.
	faulty := append(migrations(3), "create table orders (ref text)", "create index by_ref on orders (ref)")
	wantOutcomes(t, only(faults.Crash), onPostgres(server, faulty, order), `schema lacks its definition with index "by_ref"`)

	// An index is another command, and so gets its own crashes. Here only the turn differs.
	faulty = append(migrations(3), "create table orders (ref text)", "create table refunds (ref text)")
	faulty = append(faulty, migrations(2)...)
	wantOutcomes(t, only(faults.Crash), onPostgres(server, faulty, order), `schema lacks its definition with column "refunds.ref", nullable true`)
}

func TestMigrationsWithoutACrashAreSaid(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{})
	for count, want := range map[int]bool{8: false, 9: true} {
		report := wantOutcomes(t, only(), onPostgres(server, migrations(count), "insert into t0 values (1) on conflict do nothing"))
		if table := report.CrashTable.String(); strings.Contains(table, "the middle of a long loop") != want {
			t.Errorf("%d migrations, with the %s", count, table)
		}
	}
}
