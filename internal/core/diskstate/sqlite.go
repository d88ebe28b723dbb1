package diskstate

// Reading a SQLite database with the driver that the program has registered. The driver gets a
// copy, so it can roll back a hot journal or recover the WAL, and meets no file lock.

import (
	"crypto/sha256"
	"database/sql"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
)

const header = "SQLite format 3\x00"

// The files beside a database. SQLite rebuilds the index from the WAL.
const journalSuffix, walSuffix, indexSuffix = "-journal", "-wal", "-shm"

// copied has the suffixes of the files that hold a database's content.
var copied = []string{"", journalSuffix, walSuffix}

// driverNames are those of modernc.org/sqlite and glebarez/go-sqlite, and of ncruces/go-sqlite3.
var driverNames = []string{"sqlite", "sqlite3"}

// database is the committed content of one.
type database struct {
	digest  [sha256.Size]byte
	records []state.Record
	tables  []string
	// gaps says what records lacks.
	gaps []string
}

// read returns nil for a file that is no database of this run.
func (s *store) read(file simdisk.Listed) *database {
	if !file.OnDisk || !hasHeader(file.Path) {
		return nil
	}
	unreadable := &database{gaps: []string{"SQLite cannot read it"}}
	contents, digest, err := contentsOf(file.Path)
	if err != nil {
		return unreadable
	}
	if known := s.databases[file.Path]; known != nil && known.digest == digest {
		return known
	}
	db, err := readCopy(contents)
	if err != nil { // its text may have a path, which differs in each run
		db = unreadable
	}
	db.digest = digest
	s.databases[file.Path] = db
	return db
}

func hasHeader(path string) bool {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	start := make([]byte, len(header))
	_, err = io.ReadFull(file, start)
	return err == nil && string(start) == header
}

// contentsOf returns the content for each suffix of copied. That of an absent file is empty.
func contentsOf(path string) (contents [][]byte, digest [sha256.Size]byte, _ error) {
	hash := sha256.New()
	for _, suffix := range copied {
		content, err := os.ReadFile(path + suffix)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, digest, err
		}
		fmt.Fprintln(hash, len(content))
		hash.Write(content)
		contents = append(contents, content)
	}
	return contents, [sha256.Size]byte(hash.Sum(nil)), nil
}

func readCopy(contents [][]byte) (*database, error) {
	registered := sql.Drivers()
	driver := slices.IndexFunc(driverNames, func(name string) bool { return slices.Contains(registered, name) })
	if driver < 0 {
		return &database{gaps: []string{"database/sql has no SQLite driver"}}, nil
	}
	folder, err := os.MkdirTemp("", "fencepost-sqlite-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(folder)
	path := filepath.Join(folder, "copy")
	for i, content := range contents {
		if len(content) == 0 {
			continue
		}
		if err := os.WriteFile(path+copied[i], content, 0o600); err != nil {
			return nil, err
		}
	}
	conn, err := sql.Open(driverNames[driver], path)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return readDatabase(conn)
}

// AddedKeyword is what a run that varies row IDs inserts into the definition of a table. It is not
// listed.
const AddedKeyword = " /* fencepost */ autoincrement "

// definition is a row of sqlite_master.
type definition struct{ kind, name, sql string }

// definitionsSQL leaves out SQLite's own tables, and those in which a virtual table keeps its data.
// Their content depends on the history of the writes.
const definitionsSQL = `select type, name, sql from sqlite_master
	where sql is not null and name not like 'sqlite\_%' escape '\'
		and name not in (select name from pragma_table_list where type = 'shadow')
	order by name`

func definitionsOf(conn *sql.DB) (all []definition, _ error) {
	// Recovery would otherwise wait for the real disk.
	if _, err := conn.Exec("pragma synchronous = off"); err != nil {
		return nil, err
	}
	rows, err := conn.Query(definitionsSQL)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var d definition
		if err := rows.Scan(&d.kind, &d.name, &d.sql); err != nil {
			return nil, err
		}
		all = append(all, d)
	}
	return all, rows.Err()
}

func readDatabase(conn *sql.DB) (*database, error) {
	definitions, err := definitionsOf(conn)
	if err != nil {
		return nil, err
	}
	db := &database{}
	if err := db.addUserVersion(conn); err != nil {
		return nil, err
	}
	for _, d := range definitions {
		record := state.Record{Kind: state.Definition, Source: state.Schema}
		record.Set(d.kind, d.name)
		text := strings.Replace(d.sql, AddedKeyword, "", 1)
		record.Values = append(record.Values, state.Value{Name: "definition", Text: text, Type: state.SQL})
		db.records = append(db.records, record)
		if d.kind != "table" {
			continue
		}
		db.tables = append(db.tables, state.Safe(d.name))
		if externalContent.MatchString(d.sql) {
			db.gaps = append(db.gaps, "the full-text index "+state.Safe(d.name))
		}
		rows, err := rowsOf(conn, d.name, state.MaxRecords-len(db.records))
		switch {
		case errors.Is(err, state.ErrTooLarge):
			return &database{gaps: []string{fmt.Sprintf("more than %d rows", state.MaxRecords)}}, nil
		case err != nil: // it may need a module or a function of the program
			db.gaps = append(db.gaps, "the table "+state.Safe(d.name))
		default:
			db.records = append(db.records, rows...)
		}
	}
	return db, nil
}

// externalContent matches a full-text table that stores only its index. Selecting its rows reads
// another table, or yields no text, so a stale index does not show.
var externalContent = regexp.MustCompile(`(?is)^create virtual table.*\busing\W+fts[45]\b.*\bcontent\s*=`)

// addUserVersion adds the number in which many migration tools keep their progress, if it is set.
func (db *database) addUserVersion(conn *sql.DB) error {
	var version string
	if err := conn.QueryRow("pragma user_version").Scan(&version); err != nil || version == "0" {
		return err
	}
	record := state.Record{Kind: state.Definition, Source: state.Schema}
	record.Set(state.ObjectField, "pragma")
	record.Set("object_name", "user_version")
	record.Set("object_text", version)
	db.records = append(db.records, record)
	return nil
}

func rowsOf(conn *sql.DB, table string, limit int) (records []state.Record, _ error) {
	rows, err := conn.Query(`select * from "` + strings.ReplaceAll(table, `"`, `""`) + `"`)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	values := make([]any, len(columns))
	targets := make([]any, len(columns))
	for i := range values {
		targets[i] = &values[i]
	}
	source := state.Safe(table)
	for rows.Next() {
		if len(records) >= limit {
			return nil, state.ErrTooLarge
		}
		if err := rows.Scan(targets...); err != nil {
			return nil, err
		}
		row := map[string]any{}
		for i, column := range columns {
			row[column] = forJSON(values[i])
		}
		text, err := json.Marshal(row)
		if err != nil {
			return nil, err
		}
		record := state.Record{Kind: state.Row, Source: source}
		record.Set("", string(text))
		records = append(records, record)
	}
	return records, rows.Err()
}

// forJSON writes what JSON lacks as PostgreSQL does.
func forJSON(value any) any {
	switch v := value.(type) {
	case []byte:
		return `\x` + hex.EncodeToString(v)
	case float64:
		if math.IsInf(v, 0) {
			return fmt.Sprint(v)
		}
	}
	return value
}
