package sqlite

import (
	"database/sql"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/tests/internal/spellings"
)

func TestVerdictDoesNotDependOnSpelling(t *testing.T) {
	stores := spellings.Stores{"sqlite-wal": storeWith("_pragma=journal_mode(wal)"), spellings.WithJournal: storeWith(withJournal)}
	spellings.Run(t, stores, simtest.Options{Isolate: true})
}

func storeWith(pragmas string) spellings.Store {
	return func(w *simtest.World) spellings.Connect {
		source := "file:" + w.Disk("api").Path("app.db") + "?" + pragmas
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
}
