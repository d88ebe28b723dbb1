package simpostgres

// The rows and the schema of a run, for package servicetest.

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/backend/postgres"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// ownRelations selects what the user has created. The catalogs have lower OIDs, and the backend
// keeps its copies of them, and of the first rows, in information_schema.
const ownRelations = `from pg_class where oid >= 16384 and relpersistence <> 't' and not relispartition
	and relnamespace::regnamespace::text <> 'information_schema'`

const storeName = "PostgreSQL at "

func (db *Database) store() state.Store {
	return state.Store{
		Name: storeName + db.server.address, List: db.list, Held: db.attached.Held, Waits: db.attached.Waits,
		VaryNumbers: db.varyNumbers,
	}
}

// relationsSQL lists the tables and the materialized views. The version of the schema comes with
// them to save a query.
const relationsSQL = `select oid::regclass::text, relkind::text, (select information_schema.fencepost_schema_version())::text ` + ownRelations +
	` and relkind in ('r', 'p', 'm') and relispopulated order by 1`

// schema has the definitions as they were last read. After a migration, reading them costs more
// than reading the rows. With version "0" they must be read again.
type schema struct {
	version     string
	definitions []string
}

// reading has the records of a database as they were last read. A run reads its state many times
// while it waits, and most of that work would be the server's.
type reading struct {
	// snapshot is pg_current_snapshot() before that, which changes whenever a write commits.
	snapshot string
	records  []state.Record
}

// read returns records that the caller may change.
func (r *reading) read(s *schema, query querier) ([]state.Record, error) {
	now, err := query("select pg_current_snapshot()::text")
	if err != nil {
		return nil, err
	}
	isLag := func(record state.Record) bool { return record.Kind == state.Lag } // nextval can end it without a commit
	if now[0][0] != r.snapshot || slices.ContainsFunc(r.records, isLag) {
		records, err := s.read(query)
		if err != nil {
			return nil, err
		}
		*r = reading{now[0][0], records}
	}
	records := slices.Clone(r.records)
	for i := range records {
		records[i].Values = slices.Clone(records[i].Values)
	}
	return records, nil
}

// querier returns the rows of a query whose columns are texts.
type querier func(sql string) ([][]string, error)

// read returns the definitions and the rows of one database. Their sources are not final.
func (s *schema) read(query querier) (records []state.Record, err error) {
	relations, err := query(relationsSQL)
	if err != nil || len(relations) == 0 {
		return nil, err
	}
	definition := state.New(state.Definition, state.Schema)
	blanks := []state.Record{definition, definition, {Kind: state.Lag}}
	texts := make([][]string, len(blanks)+len(relations)) // for each of blanks
	selects := []string{
		"select '1', d from information_schema.fencepost_globals() d",
		"select '2', d from information_schema.fencepost_lags() d",
	}
	version := relations[0][2]
	if version != "0" && version == s.version {
		texts[0] = s.definitions
	} else {
		selects = append(selects, "select '0', d from information_schema.fencepost_definitions() d")
	}
	for _, r := range relations {
		name := r[0]
		selects = append(selects, fmt.Sprintf("select '%d', to_json(r.*)::text from %s r", len(blanks), name))
		blanks = append(blanks, state.Record{Kind: state.Row, Source: name})
	}
	rows, err := query(fmt.Sprint(strings.Join(selects, " union all "), " limit ", state.MaxRecords+1))
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		i, _ := strconv.Atoi(row[0]) // it is our own number
		texts[i] = append(texts[i], row[1])
	}
	*s = schema{version, texts[0]}
	for i, blank := range blanks {
		for _, text := range texts[i] {
			records = append(records, filled(blank, text))
		}
	}
	return records, nil
}

// filled returns a record with its text. That of a state.Lag has a table and a column.
func filled(record state.Record, text string) state.Record {
	if record.Kind != state.Lag {
		record.Set("", text)
		return record
	}
	var names [2]string
	_ = json.Unmarshal([]byte(text), &names) // it is our own array
	record.Source = names[0]
	record.Set(names[1], "")
	return record
}

func (db *Database) query(ctx context.Context, sql string) (all [][]string, err error) {
	rows, err := db.conn.Query(ctx, sql)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		all = append(all, postgres.Texts(rows.RawValues()))
	}
	return all, rows.Err()
}

func (db *Database) list() (records []state.Record, err error) {
	err = db.try(func(ctx context.Context) error {
		records, err = db.reading.read(&db.schema, func(sql string) ([][]string, error) { return db.query(ctx, sql) })
		if err != nil {
			return err
		}
		others, err := db.listOthers()
		records = append(records, others...)
		return err
	})
	if len(records) > state.MaxRecords {
		return nil, state.ErrTooLarge
	}
	for i, r := range records {
		records[i].Source = db.sourceOf(r.Source)
	}
	db.seedPIDs(records)
	return records, err
}

// databaseField has the name of a row's database, if its source has only a pattern of that.
const databaseField = "pg_database"

// listOthers lists the further databases, with sources such as tenant_*/notes. A name may have a
// random ID, and a source must be the same in every run.
func (db *Database) listOthers() (all []state.Record, err error) {
	names, err := db.attached.Others()
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		records, err := new(schema).read(func(sql string) ([][]string, error) { return db.attached.Rows(name, sql) })
		if err != nil {
			return nil, fmt.Errorf("the database %s: %w", name, err)
		}
		pattern := state.General(name)
		for _, r := range records {
			r.Source = pattern + "/" + r.Source
			if r.Kind == state.Row && pattern != name {
				r.Set(databaseField, name)
			}
			all = append(all, r)
		}
		itself := state.Record{Kind: state.Definition, Source: state.Schema}
		itself.Set("", fmt.Sprintf(`{%q: "database", "object_name": %q, "object_text": ""}`, state.ObjectField, pattern))
		all = append(all, itself)
	}
	return all, nil
}

// numberField matches a member of a JSON object whose value is a number, or the text of one.
var numberField = regexp.MustCompile(`("[^"]+": ?"?)(\d+)("?[,}])`)

// seedPIDs replaces each stored pg_backend_pid() by a number that follows the seed, so that it
// counts as a random ID. All get the same one, since earlier runs decide which sessions share a
// backend.
func (db *Database) seedPIDs(records []state.Record) {
	pids := map[string]bool{}
	for _, pid := range db.attached.PIDs() {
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

// varyNumbers ignores an error, after which the numbers are merely compared as they are.
func (db *Database) varyNumbers(round int) {
	simos.Detached(func() { db.attached.VaryNumbers(round) })
	_ = db.try(func(ctx context.Context) error {
		_, err := db.conn.Exec(ctx, fmt.Sprintf("select information_schema.fencepost_vary_numbers(%d)", round))
		return err
	})
}
