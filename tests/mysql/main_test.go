// Package mysql tests simmysql on the server that FENCEPOST_MYSQL_BIN names, or else on the one
// that is installed. It is a module of its own, or users would get its versions of the drivers.
package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmysql"
)

func TestMain(m *testing.M) {
	_ = mysql.SetLogger(&mysql.NopLogger{}) // it refuses only nil
	simtest.Main(m)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

var noFaults = simtest.Options{Plan: "\n"}

// run runs a client under one plan.
func run(t testing.TB, server *simmysql.Server, plan simtest.Options, client func(*simmysql.Database)) *simtest.Report {
	t.Helper()
	return runWorld(t, plan, func(w *simtest.World) {
		db := server.In(w)
		w.Go("client", func(context.Context, *simtest.Process) error {
			client(db)
			return nil
		})
	})
}

func runWorld(t testing.TB, plan simtest.Options, build func(*simtest.World)) *simtest.Report {
	t.Helper()
	report, err := simtest.Explore(plan, build)
	if err != nil {
		t.Fatal(err)
	}
	if len(report.Failures) > 0 {
		t.Fatal(simtest.Describe(&report.Failures[0]))
	}
	return report
}

// session is one connection.
type session struct {
	pool *sql.DB
	conn *sql.Conn
}

func connect(dsn string) session {
	pool := must(sql.Open("mysql", dsn+"&multiStatements=true&parseTime=false"))
	return session{pool, must(pool.Conn(context.Background()))}
}

func (s session) close() {
	s.conn.Close()
	s.pool.Close()
}

// ask returns the rows of a query, the counts of any other statement, or the code of an error.
func (s session) ask(statement string, args ...any) string {
	answer, err := s.try(statement, args)
	if failure, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return fmt.Sprint("error ", failure.Number)
	}
	if err != nil {
		return "error: disconnected"
	}
	return answer
}

func (s session) try(statement string, args []any) (string, error) {
	if verb, _, _ := strings.Cut(statement, " "); verb != "select" && verb != "show" && verb != "explain" {
		result, err := s.conn.ExecContext(context.Background(), statement, args...)
		if err != nil {
			return "", err
		}
		return fmt.Sprint("ok ", must(result.RowsAffected()), must(result.LastInsertId())), nil
	}
	rows, err := s.conn.QueryContext(context.Background(), statement, args...)
	if err != nil {
		return "", err
	}
	defer rows.Close()
	var fields []string
	for rows.Next() {
		values := make([]sql.NullString, len(must(rows.Columns())))
		var pointers []any
		for i := range values {
			pointers = append(pointers, &values[i])
		}
		if err := rows.Scan(pointers...); err != nil {
			return "", err
		}
		for _, value := range values {
			if !value.Valid {
				value.String = "NULL"
			}
			fields = append(fields, value.String)
		}
	}
	return strings.Join(fields, " "), rows.Err()
}

// do is ask for a statement that must succeed.
func (s session) do(statement string, args ...any) string {
	answer, err := s.try(statement, args)
	if err != nil {
		panic(fmt.Errorf("%s: %w", statement, err))
	}
	return answer
}

func expect[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}
