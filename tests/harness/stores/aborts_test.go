//go:build fencepost_integration

package stores

// The fault serialization-failure gives only answers that a second session can cause.

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

const abortSchema = `create table x (id int primary key, n int); insert into x values (1, 0);
	create table y as table x; create table child (id int references x); create view v as table x;
	create function bump() returns int language sql as 'update x set n = n + 1 returning n'`

var shorthand = strings.NewReplacer("SER", "isolation level serializable", "RR", "isolation level repeatable read")

// converse runs statements, each on the session that its prefix names. It returns their errors and
// their sites.
func converse(t *testing.T, server *simpostgres.Server, plan string, statements []string) (failures []string, sites []search.Site) {
	report := must(simtest.Explore(simtest.Options{Plan: "\n" + plan}, func(w *simtest.World) {
		db := server.In(w)
		w.Go("a", func(ctx context.Context, _ *simtest.Process) error {
			sessions := map[string]*pgx.Conn{}
			for _, statement := range statements {
				name, sql, isRival := strings.Cut(statement, ": ")
				if !isRival {
					name = ""
					sql = statement
				}
				if sessions[name] == nil {
					sessions[name] = must(pgx.Connect(ctx, db.URL()))
				}
				conn := sessions[name].PgConn()
				err := conn.ExecParams(ctx, shorthand.Replace(strings.TrimPrefix(sql, "!")), nil, nil, nil, nil).Read().Err
				if err != nil {
					failures = append(failures, fmt.Sprintf("%s: %v, status %c", statement, err, conn.TxStatus()))
				}
			}
			return nil
		})
	}))
	if len(report.Failures) > 0 {
		t.Fatal(simtest.Describe(&report.Failures[0]))
	}
	if plan != "" && (len(failures) == 0) != (len(report.Ineffective) > 0) {
		t.Errorf("%s: the errors are %q, and ineffective is %v", plan, failures, report.Ineffective)
	}
	isConnect := func(s search.Site) bool { return s.Point == "postgres.connect" }
	return failures, slices.DeleteFunc(search.Calls(report.Journal), isConnect)
}

func abortAt(s search.Site) string {
	return fmt.Sprintf("fault serialization-failure process=a point=%s occurrence=%d", s.Point, s.Occurrence)
}

// The rivals make the statement with the mark fail. Without them, the fault must do the same.
func TestSerializationFailureIsWhatARivalCauses(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: abortSchema})
	const (
		skew  = "begin SER; table x; b: begin SER; b: table y; b: update x set n = 1; "
		pivot = "b: begin SER; b: table y; c: begin SER; c: update y set n = 1; c: commit; b: update x set n = 1; "
		stale = "begin RR; select; b: update x set n = 1; "
		// This fails if the aborted transaction has left a row.
		isUndone = "; select 1 / (2 - count(*)) from y"
	)
	for _, text := range []string{
		skew + "insert into y values (2); b: commit; !commit" + isUndone,
		skew + "insert into y values (2); b: commit; !table x; select; commit" + isUndone,
		skew + "b: commit; !insert into y values (2); commit" + isUndone,
		skew + "b: commit; !update y set n = 1",
		pivot + "begin SER read only; select; b: commit; !table x",
		stale + "!update x set n = 2; select; commit",
		stale + "!delete from x",
		stale + "savepoint s; !select from x for share; rollback to s; table y",
		stale + "!select bump()",
		stale + "savepoint s; !update x set n = 2; rollback to s; update x set n = 2; rollback to s; delete from y; commit",
		stale + "!update x set n = 2; rollback; begin RR; update x set n = 2; commit",
		skew + "b: commit; savepoint s; !update y set n = 1; rollback to s; update y set n = 1",
		"begin RR; select; b: insert into x values (2); !insert into x values (2) on conflict do nothing",
		stale + "!insert into x values (1) on conflict (id) do update set n = 2",
		"begin RR; select; b: delete from x; !insert into child values (1)",
	} {
		statements := strings.Split(text, "; ")
		want, _ := converse(t, server, "", statements)
		alone := slices.DeleteFunc(statements, func(s string) bool { return strings.Contains(s, ": ") })
		_, sites := converse(t, server, "", alone)
		marked := sites[slices.IndexFunc(alone, func(s string) bool { return s[0] == '!' })]
		got, _ := converse(t, server, abortAt(marked), alone)
		if !slices.Equal(got, want) || !strings.Contains(fmt.Sprint(want), "40001") || !marked.Has(operation.Abortable) {
			t.Errorf("%s:\n got %q\nwant %q", text, got, want)
		}
	}
}

func TestSerializationFailureHasOnlyTheMarkedPlaces(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: abortSchema})
	for _, text := range []string{
		"begin; table x; update x set n = 1; commit",
		"begin; set transaction SER; select from generate_series(1, 2); table pg_am; explain table x; !table v; commit",
		"set default_transaction_isolation = serializable; !update x set n = 1; begin; !select bump(); !commit",
		"begin SER; !update x set n = 1; rollback; update x set n = 1",
		"begin SER; !update x set n = 1 where id = 9; commit",
		"begin SER; insert into y values (2); commit",
		"begin SER read only; !table x; commit; begin SER read only deferrable; table x; commit",
		"create temp table own as table x; begin SER; update own set n = 1; commit",
		"begin RR; table x; insert into y values (2); !select from x for update; update x set n = 1; commit",
	} {
		statements := strings.Split(text, "; ")
		_, sites := converse(t, server, "", statements)
		for i, statement := range statements {
			failures, _ := converse(t, server, abortAt(sites[i]), statements)
			isPlace := statement[0] == '!'
			if sites[i].Has(operation.Abortable) != isPlace || (len(failures) > 0) != isPlace {
				t.Errorf("%q of %q: abortable %t, with %q", statement, text, sites[i].Has(operation.Abortable), failures)
			}
		}
	}
	_, sites := converse(t, server, "", all("begin RR", "delete from x where id = 9"))
	if sites[1].Has(operation.Abortable) {
		t.Error("a statement without rows can meet no concurrent update")
	}
}
