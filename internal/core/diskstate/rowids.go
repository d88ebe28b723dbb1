package diskstate

// SQLite has no sequence that a test could advance, so its generated keys are equal in all runs and
// would pass for data. A run that varies numbers therefore lists them as if they had left a gap.

import (
	"database/sql"
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// keySQL selects each column that is its table's row ID.
const keySQL = `select t.name, c.name, t.name from sqlite_master t, pragma_table_info(t.name) c
	where t.type = 'table' and t.sql not like 'create virtual%' and c.pk = 1 and lower(c.type) = 'integer'
		and not exists (select 1 from pragma_table_info(t.name) where pk = 2)`

// linkSQL selects each foreign key to such a column. Many programs declare none, so a name such as
// tag_id also counts, if a table is called tag or tags.
const linkSQL = `select t.name, k."from", target.name
	from sqlite_master t, pragma_foreign_key_list(t.name) k, sqlite_master target
	where t.type = 'table' and target.type = 'table' and lower(target.name) = lower(k."table")
		and (k."to" is null or k."to" in (select name from pragma_table_info(target.name) where pk = 1))
	union all
	select t.name, c.name, target.name from sqlite_master t, pragma_table_info(t.name) c, sqlite_master target
	where t.type = 'table' and t.sql not like 'create virtual%' and target.type = 'table' and c.name like '%id'
		and replace(lower(target.name), '_', '') in (
			select stem || ending
			from (select replace(lower(substr(c.name, 1, length(c.name) - 2)), '_', '') as stem),
				(select '' as ending union select 's' union select 'es'))`

// column is that of a table, which is named as a record's source.
type column struct{ table, name string }

// holders has the table whose row IDs a column holds.
type holders map[column]string

func holdersOf(conn *sql.DB, query string) (holders, error) {
	rows, err := conn.Query(query)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	all := holders{}
	for rows.Next() {
		var table, name, target string
		if err := rows.Scan(&table, &name, &target); err != nil {
			return nil, err
		}
		if c := (column{state.Safe(table), name}); all[c] == "" {
			all[c] = state.Safe(target)
		}
	}
	return all, rows.Err()
}

// readKeys leaves the numbers of a database as they are if its schema cannot be read.
func (db *database) readKeys(conn *sql.DB) {
	db.keys, _ = holdersOf(conn, keySQL)
	db.links, _ = holdersOf(conn, linkSQL)
}

// eachID calls replace for each number in those columns, with the table that it refers to.
func (h holders) eachID(records []state.Record, replace func(table string, id int64) int64) []state.Record {
	records = slices.Clone(records)
	for i, r := range records {
		var row map[string]json.RawMessage
		if r.Kind != state.Row || json.Unmarshal([]byte(r.Get("")), &row) != nil {
			continue
		}
		for name, text := range row {
			table := h[column{r.Source, name}]
			if id, err := strconv.ParseInt(string(text), 10, 64); table != "" && err == nil {
				row[name] = strconv.AppendInt(nil, replace(table, id), 10)
			}
		}
		text, _ := json.Marshal(row) // it has just been parsed
		records[i].Values = []state.Value{{Text: string(text)}}
	}
	return records
}

// rowIDs has those of each table, in ascending order.
func (db *database) rowIDs() map[string][]int64 {
	all := map[string][]int64{}
	db.keys.eachID(db.records, func(table string, id int64) int64 {
		all[table] = append(all[table], id)
		return id
	})
	for _, ids := range all {
		slices.Sort(ids)
	}
	return all
}

// withGaps takes the row IDs from before the gap. A new key counts as generated only if it
// continues its table's numbers, since a program may choose its keys too.
func (db *database) withGaps(before map[string][]int64) []state.Record {
	const stride = 10007
	now := db.rowIDs()
	tables := slices.Sorted(maps.Keys(now))
	first, last := map[string]int64{}, map[string]int64{}
	for table, ids := range now {
		if old := before[table]; len(old) > 0 {
			last[table] = old[len(old)-1]
		}
		first[table] = last[table] + 1
		for _, id := range ids {
			if id == last[table]+1 {
				last[table] = id
			}
		}
	}
	all := holders{}
	maps.Copy(all, db.keys)
	maps.Copy(all, db.links)
	return all.eachID(db.records, func(table string, id int64) int64 {
		if place := slices.Index(tables, table); place >= 0 && first[table] <= id && id <= last[table] {
			return id + stride*int64(place+1)
		}
		return id
	})
}
