package spellings

// What the applications need of a store, and a client for those that speak SQL.

import (
	"cmp"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/google/uuid"

	"github.com/fencepost-sim/fencepost/simtest"
)

// The tables. The keys of the first three have the type of the draw, and those of Sessions and
// Meters are texts. Charges and Audit are logs, whose keys the store generates.
const (
	Things   = "things"
	Users    = "users"
	Receipts = "receipts"
	Sessions = "sessions"
	Meters   = "meters"
	Charges  = "charges"
	Audit    = "audit"
	// These are only named like logs, and Payments like none. The keys of the first are texts.
	ReceiptsHistory = "receipts_history"
	ChargesLog      = "charges_log"
	Payments        = "payments"
)

// misnomers gives data the names of bookkeeping, and the log that of data.
var misnomers = map[string]string{Receipts: ReceiptsHistory, Charges: ChargesLog, Audit: Payments}

// misnamedField holds each value of a client with misleading names.
const misnamedField = `{"retry_duration":`

// Write sets the value of a key, or appends to a log if Key is "".
type Write struct {
	Table, Key, Value string
	// IsChecked requires that the key has the value Old, or does not exist if that is "".
	IsChecked bool
	Old       string
}

// Client belongs to one process, and is safe for concurrent use.
type Client interface {
	// Read returns "" for a key that does not exist.
	Read(table, key string) (string, error)
	// Commit makes all writes, or reports false and makes none if a check fails.
	Commit(...Write) (bool, error)
	// Raise adds one to a number in Meters, which begins at 0.
	Raise(key string) error
}

// Connect is called at each start of a process, with the type of its keys.
type Connect func(p *simtest.Process, keys string) (Client, error)

// Store adds one to a world.
type Store func(*simtest.World) Connect

// Dialect has the words in which the SQL of servers differs.
type Dialect struct {
	// uuid and serial are types. upsert, skip and raise follow an insert.
	uuid, serial, upsert, skip, raise string
	// hasBinaryUUIDs says that it has no type for them.
	hasBinaryUUIDs bool
	// placeholder has a verb for the number of a parameter, if it needs one.
	placeholder string
	// setRegion and readRegion are statements about a setting of the connection.
	setRegion, readRegion string
}

// The dialects.
var (
	PostgreSQL = Dialect{
		uuid: "uuid", serial: "serial", placeholder: "$%d",
		upsert: "on conflict (k) do update set v = excluded.v", skip: "on conflict do nothing",
		raise:     "on conflict (k) do update set v = meters.v + 1",
		setRegion: "set app.region = 'north'", readRegion: "select current_setting('app.region', true)",
	}
	SQLite = Dialect{
		uuid: "blob", serial: "integer", hasBinaryUUIDs: true, placeholder: "?%d",
		upsert: "on conflict (k) do update set v = excluded.v", skip: "on conflict do nothing",
		raise: "on conflict (k) do update set v = v + 1",
	}
	MySQL = Dialect{
		uuid: "binary(16)", serial: "int auto_increment", hasBinaryUUIDs: true, placeholder: "?",
		upsert: "on duplicate key update v = values(v)", skip: "on duplicate key update k = k",
		raise:     "on duplicate key update v = v + 1",
		setRegion: "set @region = 'north'", readRegion: "select @region",
	}
)

// Schema has a table for each type of key.
func (d Dialect) Schema() string {
	const text = "varchar(64)"
	var statements []string
	create := func(table, key string) {
		statements = append(statements, fmt.Sprintf("create table if not exists %s (k %s primary key, v text)", table, key))
	}
	for _, table := range []string{Things, Users, Receipts} {
		create(table+"_by_"+textKeys, text)
		create(table+"_by_"+numberKeys, "bigint")
		create(table+"_by_"+uuidKeys, d.uuid)
	}
	create(Sessions, text)
	create(ReceiptsHistory, text)
	for _, table := range []string{Charges, Audit, ChargesLog, Payments} {
		create(table, d.serial)
	}
	statements = append(statements, fmt.Sprintf("create table if not exists %s (k %s primary key, v int)", Meters, text))
	return strings.Join(statements, ";\n")
}

// SQL is a Client for the tables of Dialect.Schema.
type SQL struct {
	Dialect
	DB   *sql.DB
	Keys string
	// isMisnamed uses misnomers and misnamedField.
	isMisnamed bool
}

// stored returns a value as its column has it.
func (s SQL) stored(value string) string {
	if !s.isMisnamed {
		return value
	}
	text, _ := json.Marshal(value) // a string cannot fail
	return misnamedField + string(text) + "}"
}

// locate returns the name of a table, and a key as the driver takes it.
func (s SQL) locate(table, key string) (string, any) {
	if s.isMisnamed {
		table = cmp.Or(misnomers[table], table)
	}
	if table != Things && table != Users && table != Receipts {
		return table, key
	}
	table += "_by_" + s.Keys
	if id, err := uuid.Parse(key); err == nil && s.hasBinaryUUIDs {
		return table, id[:]
	}
	return table, key
}

// bind writes each ? in the dialect.
func (s SQL) bind(statement string) (bound string) {
	for i, part := range strings.Split(statement, "?") {
		if i > 0 {
			bound += strings.Replace(s.placeholder, "%d", fmt.Sprint(i), 1)
		}
		bound += part
	}
	return bound
}

// Read implements Client.
func (s SQL) Read(table, key string) (value string, err error) {
	table, k := s.locate(table, key)
	err = s.DB.QueryRow(s.bind("select v from "+table+" where k = ?"), k).Scan(&value)
	if errors.Is(err, sql.ErrNoRows) {
		return "", nil
	}
	if text, ok := strings.CutPrefix(value, misnamedField); ok {
		err = json.Unmarshal([]byte(strings.TrimSuffix(text, "}")), &value)
	}
	return value, err
}

// Raise implements Client.
func (s SQL) Raise(key string) error {
	_, err := s.DB.Exec(s.bind("insert into "+Meters+" (k, v) values (?, 1) "+s.raise), key)
	return err
}

// Commit implements Client.
func (s SQL) Commit(writes ...Write) (bool, error) {
	if len(writes) == 1 {
		return s.write(s.DB.Exec, writes[0])
	}
	tx, err := s.DB.Begin()
	if err != nil {
		return false, err
	}
	defer tx.Rollback()
	for _, w := range writes {
		if isDone, err := s.write(tx.Exec, w); !isDone {
			return false, err
		}
	}
	err = tx.Commit()
	return err == nil, err
}

func (s SQL) write(exec func(string, ...any) (sql.Result, error), w Write) (bool, error) {
	table, key := s.locate(w.Table, w.Key)
	w.Value = s.stored(w.Value)
	insert := "insert into " + table + " (k, v) values (?, ?) "
	var result sql.Result
	var err error
	switch {
	case w.Key == "":
		result, err = exec(s.bind("insert into "+table+" (v) values (?)"), w.Value)
	case !w.IsChecked:
		result, err = exec(s.bind(insert+s.upsert), key, w.Value)
	case w.Old == "":
		result, err = exec(s.bind(insert+s.skip), key, w.Value)
	default:
		result, err = exec(s.bind("update "+table+" set v = ? where k = ? and v = ?"), w.Value, key, s.stored(w.Old))
	}
	if err != nil || !w.IsChecked {
		return err == nil, err
	}
	rows, err := result.RowsAffected()
	return rows > 0, err
}
