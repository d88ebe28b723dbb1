package simpostgres

// The rows of a run, for package servicetest.

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// ownRelations selects what the user has created. The catalogs have lower OIDs, and the backend
// keeps its copies of them, and of the first rows, in a schema of its own.
const ownRelations = `from pg_class where oid >= 16384 and relpersistence <> 't' and not relispartition
	and relnamespace::regnamespace::text <> 'fencepost'`

const storeName = "PostgreSQL at "

func (db *Database) store() state.Store {
	return state.Store{Name: storeName + db.server.address, List: db.list, SkipNumbers: db.skipNumbers, VaryNumbers: func(int) { db.skipNumbers() }}
}

func (db *Database) list() (records []state.Record, err error) {
	err = db.try(func(ctx context.Context) error {
		rows, _ := db.conn.Query(ctx, `select oid::regclass::text `+ownRelations+` and relkind in ('r', 'p') order by 1`)
		tables, err := pgx.CollectRows(rows, pgx.RowTo[string])
		if err != nil || len(tables) == 0 {
			return err
		}
		var selects, sources []string
		for i, table := range tables {
			selects = append(selects, fmt.Sprintf("select %d, to_json(r.*)::text from %s r", i, table))
			sources = append(sources, db.sourceOf(table))
		}
		var table int
		var row string
		rows, _ = db.conn.Query(ctx, fmt.Sprint(strings.Join(selects, " union all "), " limit ", state.MaxRecords+1))
		_, err = pgx.ForEachRow(rows, []any{&table, &row}, func() error {
			record := state.New(state.Row, sources[table])
			record.Set("", row)
			records = append(records, record)
			return nil
		})
		return err
	})
	if len(records) > state.MaxRecords {
		return nil, state.ErrTooLarge
	}
	return records, err
}

// sourceOf tells the tables of a second server apart.
func (db *Database) sourceOf(table string) string {
	table = state.Safe(strings.ReplaceAll(table, `"`, ""))
	if db.isFirst {
		return table
	}
	return db.server.address + "/" + table
}

// skipNumbers ignores an error, after which the numbers merely stay unmasked.
func (db *Database) skipNumbers() {
	_ = db.try(func(ctx context.Context) error {
		_, err := db.conn.Exec(ctx, `select nextval(s.oid) from (select oid `+ownRelations+` and relkind = 'S') s, generate_series(1, 50)`)
		return err
	})
}
