//go:build fencepost_integration

package servicetest_test

// A migration can lose more than columns, indexes and constraints.

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

const objectsSchema = `create table visits (n int unique); create type mood as enum ('ok');
	create role guest; create role staff; create table events (day int) partition by list (day);
	create function audit() returns trigger language plpgsql as 'begin return new; end'`

// afterInterruptedMigration crashes at the first "create", and returns the outcome, or "".
func afterInterruptedMigration(t *testing.T, server *simpostgres.Server, migration ...string) string {
	t.Helper()
	const plan = "scene in-order\ncrash process=api point=postgres.create position=unanswered span=1s"
	open := onPostgres(server, migration, "insert into visits values (1) on conflict do nothing")
	report, err := servicetest.Explore(simtest.Options{Plan: plan}, open)
	if err != nil || len(report.NotTriggered) > 0 {
		t.Fatal(report, err)
	}
	if len(report.Failures) == 0 {
		return ""
	}
	return report.Failures[0].Violation.Subject
}

// A restart takes this table for a sign that all is done.
const firstMigration = "create table orders (ref text)"

func TestMigrationLosesAnObjectOfTheSchema(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: objectsSchema})
	whole := []string{"begin", firstMigration}
	for _, c := range []struct{ object, statement string }{
		{"sequence", "create sequence numbers"},
		{"default", "alter table orders alter ref set default 'new'"},
		{"trigger", "create trigger audit before insert on orders for each row execute function audit()"},
		{"function", "create function one() returns int language sql as 'select 1'"},
		{"view", "create view refs as select ref from orders"},
		{"label", "alter type mood add value 'sad'"},
		{"policy", "create policy own on orders using (ref = current_user)"},
		{"row_security", "alter table orders enable row level security"},
		{"privilege", "grant update (ref) on orders to guest"},
		{"membership", "grant staff to guest"},
		{"partition", "create table monday partition of events for values in (1)"},
		{"comment", "comment on table orders is 'open'"},
		{"type", "create type pair as (a int, b int)"},
	} {
		t.Run(c.object, func(t *testing.T) {
			got := afterInterruptedMigration(t, server, firstMigration, c.statement)
			mustContain(t, got, `schema lacks its definition with object "`+c.object+`"`)
		})
		whole = append(whole, c.statement)
	}
	if got := afterInterruptedMigration(t, server, append(whole, "commit")...); got != "" {
		t.Errorf("in a transaction: %s", got)
	}
}

// Users have approved such lines before the objects were compared.
func TestObjectsLeaveTheLineOfAMissingTableAlone(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: objectsSchema})
	got := afterInterruptedMigration(t, server, firstMigration, "create table refunds (id serial)", "create view ids as table refunds")
	if want := `schema lacks its definition with column "refunds.id", nullable false`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
