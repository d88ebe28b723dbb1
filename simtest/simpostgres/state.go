package simpostgres

// The rows and the schema of a run, for package servicetest.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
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
	return state.Store{
		Name: storeName + db.server.address, List: db.list, Held: db.held, Waits: db.waits,
		SkipNumbers: db.skipNumbers, VaryNumbers: db.varyNumbers,
	}
}

// relation is a table or a materialized view.
type relation struct {
	Name   string
	IsView bool
	// SchemaVersion is the same for all. It comes with them to save a query.
	SchemaVersion int64
}

const relationsSQL = `select oid::regclass::text, relkind = 'm', (select fencepost.schema_version()) ` + ownRelations +
	` and relkind in ('r', 'p', 'm') and relispopulated order by 1`

// schema has the definitions as they were last read. After a migration, reading them costs more
// than reading the rows. With version 0 they must be read again.
type schema struct {
	version     int64
	definitions []string
}

// read returns the JSON of the definitions, and then that of each relation's rows.
func (db *Database) read(ctx context.Context, relations []relation) ([][]string, error) {
	texts := make([][]string, 1+len(relations))
	var selects []string
	version := relations[0].SchemaVersion
	if version != 0 && version == db.schema.version {
		texts[0] = db.schema.definitions
	} else {
		selects = append(selects, "select 0, d from fencepost.definitions() d")
	}
	for i, r := range relations {
		selects = append(selects, fmt.Sprintf("select %d, to_json(r.*)::text from %s r", 1+i, r.Name))
	}
	var index int
	var text string
	rows, _ := db.conn.Query(ctx, fmt.Sprint(strings.Join(selects, " union all "), " limit ", state.MaxRecords+1))
	_, err := pgx.ForEachRow(rows, []any{&index, &text}, func() error {
		texts[index] = append(texts[index], text)
		return nil
	})
	if err != nil {
		return nil, err
	}
	db.schema = schema{version, texts[0]}
	return texts, nil
}

func (db *Database) list() (records []state.Record, err error) {
	add := func(blank state.Record, texts []string) {
		for _, text := range texts {
			record := blank
			record.Set("", text)
			records = append(records, record)
		}
	}
	err = db.try(func(ctx context.Context) error {
		rows, _ := db.conn.Query(ctx, relationsSQL)
		relations, err := pgx.CollectRows(rows, pgx.RowToStructByPos[relation])
		if err != nil || len(relations) == 0 {
			return err
		}
		texts, err := db.read(ctx, relations)
		if err != nil {
			return err
		}
		add(state.Record{Kind: state.Definition, Source: db.sourceOf(state.Schema), Extra: true}, texts[0])
		for i, r := range relations {
			add(state.Record{Kind: state.Row, Source: db.sourceOf(r.Name), Extra: r.IsView}, texts[1+i])
		}
		return nil
	})
	if len(records) > state.MaxRecords {
		return nil, state.ErrTooLarge
	}
	db.seedPIDs(records)
	return records, err
}

// numberField matches a member of a JSON object whose value is a number, or the text of one.
var numberField = regexp.MustCompile(`("[^"]+": ?"?)(\d+)("?[,}])`)

// seedPIDs replaces each stored pg_backend_pid() by a number that follows the seed, so that it
// counts as a random ID. All get the same one, since earlier runs decide which sessions share a
// backend.
func (db *Database) seedPIDs(records []state.Record) {
	pids := map[string]bool{}
	for _, pid := range db.pids() {
		pids[fmt.Sprint(pid)] = true
	}
	if len(pids) == 0 {
		return
	}
	// A counter or an amount may equal a process ID by chance. So a column counts only if at least
	// half of its distinct numbers are process IDs.
	type column struct{ source, name string }
	seen := map[column]map[string]bool{}
	lead := map[column]int{}
	for _, r := range records {
		for _, field := range numberField.FindAllStringSubmatch(r.Get(""), -1) {
			c, number := column{r.Source, field[1]}, field[2]
			if seen[c] == nil {
				seen[c] = map[string]bool{}
			}
			switch {
			case seen[c][number]:
			case pids[number]:
				lead[c]++
			default:
				lead[c]--
			}
			seen[c][number] = true
		}
	}
	const maxRealPID = 1 << 22
	seeded := fmt.Sprint(maxRealPID + rand.NewPCG(db.seed, 0).Uint64()%maxRealPID)
	for _, r := range records {
		r.Values[0].Text = numberField.ReplaceAllStringFunc(r.Get(""), func(text string) string {
			field := numberField.FindStringSubmatch(text)
			if !pids[field[2]] || lead[column{r.Source, field[1]}] < 0 {
				return text
			}
			return field[1] + seeded + field[3]
		})
	}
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

// varyNumbers ignores an error, after which the numbers are merely compared as they are.
func (db *Database) varyNumbers(round int) {
	_ = db.try(func(ctx context.Context) error {
		_, err := db.conn.Exec(ctx, fmt.Sprintf("select fencepost.vary_numbers(%d)", round))
		return err
	})
}
