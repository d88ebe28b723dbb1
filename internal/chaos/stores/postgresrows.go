package stores

// The rows of PostgreSQL as records. A source is a table with its schema.

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// tableState is a row of the function versions.
type tableState struct {
	ID            uint32
	Source, Shape string
	Version       *string
}

type table struct {
	// name is quoted for SQL. It is empty once the table is dropped.
	name           string
	shape, version string
	columns        []column
	// isLocked says that a listing would wait for a transaction.
	isLocked bool
}

// column is a row of the function columns.
type column struct {
	Name                       string
	IsKey, IsGenerated, IsDate bool
	Sequence                   string
	RefersToSerial             bool
}

// catchUp finds the tables that have changed. It needs the lock.
func (s *postgresServer) catchUp(ctx context.Context) error {
	last := s.snapshot
	if err := s.conn.QueryRow(ctx, "select pg_current_snapshot()::text").Scan(&s.snapshot); err != nil || s.snapshot == last {
		return err
	}
	rows, _ := s.conn.Query(ctx, "select * from pg_temp.versions()") // the rows have the error
	states, err := pgx.CollectRows(rows, pgx.RowToStructByPos[tableState])
	if err != nil {
		return err
	}
	dropped := maps.Clone(s.tables)
	for _, now := range states {
		source := state.Safe(now.Source)
		delete(dropped, source)
		if s.tables[source] == nil {
			s.tables[source] = &table{}
		}
		t := s.tables[source]
		t.isLocked = now.Version == nil
		if t.isLocked {
			s.snapshot = "" // the lock may end without a write
			continue
		}
		if t.shape == now.Shape && t.version == *now.Version {
			continue
		}
		if t.shape != now.Shape {
			if err := s.describe(ctx, t, now.ID); err != nil {
				return err
			}
		}
		t.shape = now.Shape
		t.version = *now.Version
		s.touched = append(s.touched, Touch{Source: source})
	}
	for source, t := range dropped {
		if t.name != "" {
			*t = table{}
			s.touched = append(s.touched, Touch{Source: source})
		}
	}
	return nil
}

func (s *postgresServer) describe(ctx context.Context, t *table, id uint32) (err error) {
	if err = s.conn.QueryRow(ctx, "select $1::oid::regclass::text", id).Scan(&t.name); err != nil {
		return err
	}
	rows, _ := s.conn.Query(ctx, "select * from pg_temp.columns($1)", id) // the rows have the error
	if t.columns, err = pgx.CollectRows(rows, pgx.RowToStructByPos[column]); err != nil {
		return err
	}
	for _, c := range t.columns {
		if _, isKnown := s.firstNumbers[c.Sequence]; isKnown || c.Sequence == "" {
			continue
		}
		var next int64
		if err := s.conn.QueryRow(ctx, "select last_value + is_called::int from "+c.Sequence).Scan(&next); err != nil {
			return err
		}
		s.firstNumbers[c.Sequence] = next
	}
	return nil
}

func (s *postgresServer) Touched(ctx context.Context) ([]Touch, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.catchUp(ctx)
	touched := s.touched
	s.touched = nil
	return touched, err
}

func (s *postgresServer) Has(source string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.tables[source] != nil
}

func (s *postgresServer) Sources(ctx context.Context) ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.catchUp(ctx)
	return slices.Sorted(maps.Keys(s.tables)), err
}

func (s *postgresServer) List(ctx context.Context, source string, _ any, last map[string]history.Record) (map[string]history.Record, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t, listed := s.tables[source], map[string]history.Record{}
	if t.isLocked {
		maps.Copy(listed, last)
	}
	if t.name == "" || t.isLocked {
		return listed, nil
	}
	rows, _ := s.conn.Query(ctx, "select to_jsonb(t.*)::text from only "+t.name+" t limit $1", state.MaxRecords+1) // the rows have the error
	all, err := pgx.CollectRows(rows, pgx.RowTo[[]byte])
	if err != nil || len(all) > state.MaxRecords {
		return nil, err
	}
	equal := map[string]int{}
	for _, row := range all {
		var fields map[string]json.RawMessage
		if err := json.Unmarshal(row, &fields); err != nil {
			return nil, err
		}
		key := t.keyOf(fields)
		if key == "" { // an update of such a row counts as a deletion and an insert
			key = fmt.Sprint(string(row), " ", equal[string(row)])
			equal[string(row)]++
		}
		listed[key] = last[key]
		if !bytes.Equal(last[key].Stored, row) {
			listed[key] = t.recordOf(history.RecordID{Source: source, Key: key}, row, fields)
		}
	}
	return listed, nil
}

// keyOf returns the primary key of a row, or "" if the table has none.
func (t *table) keyOf(fields map[string]json.RawMessage) string {
	var values []string
	for _, c := range t.columns {
		if c.IsKey {
			values = append(values, strings.Trim(string(fields[c.Name]), `"`))
		}
	}
	return strings.Join(values, " ")
}

// recordOf leaves out each null, and masks the numbers of sequences, which a rollback uses up.
func (t *table) recordOf(id history.RecordID, row []byte, fields map[string]json.RawMessage) history.Record {
	record := history.Record{RecordID: id, Stored: row, Fields: map[string]string{}, Dates: map[string]time.Time{}}
	for _, c := range t.columns {
		value := fields[c.Name]
		switch {
		case value == nil || string(value) == "null":
		case c.Sequence != "" || c.RefersToSerial:
			record.Fields[c.Name] = `"a serial number"`
		default:
			record.Fields[c.Name] = string(value)
		}
		var date time.Time
		if c.IsDate && json.Unmarshal(value, &date) == nil && !date.IsZero() {
			record.Dates[c.Name] = date
		}
	}
	return record
}

// Restore also sets the table's sequences back, so that each trial's jobs get the same numbers.
func (s *postgresServer) Restore(ctx context.Context, source string, deleted, stored []history.Record) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.tables[source]
	if len(deleted)+len(stored) == 0 || t.name == "" {
		return nil
	}
	var written, keys []string
	for _, c := range t.columns {
		if !c.IsGenerated {
			written = append(written, pgx.Identifier{c.Name}.Sanitize())
		}
		if c.IsKey {
			keys = append(keys, pgx.Identifier{c.Name}.Sanitize())
		}
	}
	given, matches := "jsonb_populate_record(null::"+t.name+", $1::jsonb)", "to_jsonb(t.*) = $1::jsonb"
	if len(keys) > 0 {
		matches = fmt.Sprintf("(%[1]s) = (select %[1]s from %s)", strings.Join(keys, ", "), given)
		deleted = slices.Concat(deleted, stored)
	}
	var batch pgx.Batch
	for _, record := range deleted {
		batch.Queue(fmt.Sprintf("delete from only %[1]s where ctid = (select ctid from only %[1]s t where %s limit 1)", t.name, matches), record.Stored)
	}
	for _, record := range stored {
		batch.Queue(fmt.Sprintf("insert into %s (%[2]s) overriding system value select %[2]s from %s", t.name, strings.Join(written, ", "), given), record.Stored)
	}
	for _, c := range t.columns {
		if c.Sequence != "" {
			batch.Queue(fmt.Sprintf("select setval($1, greatest($2::bigint, max(%s) + 1), false) from %s", pgx.Identifier{c.Name}.Sanitize(), t.name),
				c.Sequence, s.firstNumbers[c.Sequence])
		}
	}
	if err := s.conn.SendBatch(ctx, &batch).Close(); err != nil {
		return fmt.Errorf("undo the writes to %s: %w", source, err)
	}
	return nil
}

func (s *postgresServer) Expiries(context.Context, string) ([]string, error) { return nil, nil }

// isWaiting reports whether a backend waits for a lock, or sleeps.
func (s *postgresServer) isWaiting(backend uint32) (waits bool) {
	const query = "select exists (select from pg_stat_activity where pid = $1 and wait_event_type in ('Lock', 'Timeout'))"
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = s.conn.QueryRow(context.Background(), query, backend).Scan(&waits) // if the server has ended, so does the request
	return waits
}
