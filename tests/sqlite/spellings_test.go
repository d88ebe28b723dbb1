package sqlite

import (
	"database/sql"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/tests/internal/spellings"
)

func TestVerdictDoesNotDependOnSpelling(t *testing.T) {
	onSQLite := func(w *simtest.World) spellings.Connect {
		source := "file:" + w.Disk("api").Path("app.db") + "?_pragma=journal_mode(wal)"
		return func(_ *simtest.Process, keys string) (spellings.Client, error) {
			db, err := sql.Open(sql.Drivers()[0], source)
			if err != nil {
				return nil, err
			}
			db.SetMaxOpenConns(1)
			_, err = db.Exec("begin;" + spellings.SQLite.Schema() + "; commit")
			return spellings.SQL{Dialect: spellings.SQLite, DB: db, Keys: keys}, err
		}
	}
	spellings.Run(t, spellings.Stores{"sqlite": onSQLite}, "spellings", simtest.Options{Isolate: true})
}
