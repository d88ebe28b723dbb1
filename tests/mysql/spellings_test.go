package mysql

import (
	"database/sql"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmysql"
	"github.com/fencepost-sim/fencepost/tests/internal/spellings"
)

func TestVerdictDoesNotDependOnSpelling(t *testing.T) {
	server := simmysql.Start(t, simmysql.Options{Schema: spellings.MySQL.Schema()})
	onMySQL := func(w *simtest.World) spellings.Connect {
		dsn := server.In(w).DSN()
		return func(_ *simtest.Process, keys string) (spellings.Client, error) {
			db, err := sql.Open("mysql", dsn)
			return spellings.SQL{Dialect: spellings.MySQL, DB: db, Keys: keys}, err
		}
	}
	spellings.Run(t, spellings.Stores{"mysql": onMySQL}, simtest.Options{})
}
