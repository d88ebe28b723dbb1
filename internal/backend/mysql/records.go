package mysql

// The rows and the schema of a run, for package servicetest.

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/backend/mysql/wire"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// list implements state.Store.List. It reads only the tables that the run may have changed.
func (s *store) list() (records []state.Record, err error) {
	if err := s.server.refresh(); err != nil {
		return nil, err
	}
	add := func(kind state.Kind, source string, texts []string) {
		source = s.sourcePrefix + state.Safe(source)
		for _, text := range texts {
			record := state.New(kind, source)
			record.Set("", text)
			records = append(records, record)
		}
	}
	for _, o := range s.server.catalog {
		add(state.Definition, state.Schema, o.definitions)
		if o.kind != isTable || o.isSequence { // a rollback leaves a gap in a sequence
			continue
		}
		rows, err := s.server.rowsOf(o)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", o.sql(), err)
		}
		add(state.Row, o.nameIn(s.server.database), rows)
		if len(records) > state.MaxRecords {
			return nil, state.ErrTooLarge
		}
	}
	return records, nil
}

// unlisted implements state.Store.Unlisted. A reset does not undo a GRANT, so the server's
// privileges depend on earlier runs.
func (s *store) unlisted() []string {
	if s.hasGranted {
		return []string{s.sourcePrefix + "privileges"}
	}
	return nil
}

func (s *server) rowsOf(table *object) ([]string, error) {
	initial, ok := s.image.contents[table.key]
	if ok && !s.changes.written[table.word] && !s.changes.redefines(table) {
		return initial.rows, nil
	}
	rows, err := s.rows(fmt.Sprint(table.selectSQL(), " limit ", state.MaxRecords+1))
	return table.toJSON(rows), err
}

// nameIn qualifies the name of an object of another database.
func (k key) nameIn(database string) string {
	if k.database == database || k.kind == isDatabase {
		return k.name
	}
	return k.database + "." + k.name
}

func (o *object) toJSON(rows [][]wire.Value) (texts []string) {
	members := make([]string, len(o.columns))
	for _, row := range rows {
		for i, c := range o.columns {
			members[i] = wire.Value{Kind: wire.Text, Text: c.name}.JSON() + ":" + row[i].JSON()
		}
		texts = append(texts, "{"+strings.Join(members, ",")+"}")
	}
	return texts
}

// definition is a record of the kind state.Definition, with the fields that the other stores have.
type definition struct {
	Column     string `json:"column,omitempty"`
	Type       string `json:"type,omitempty"`
	Nullable   *bool  `json:"nullable,omitempty"`
	Index      string `json:"index,omitempty"`
	Constraint string `json:"constraint,omitempty"`
	Table      string `json:"table,omitempty"`
	Definition string `json:"definition,omitempty"`
	Object     kind   `json:"object,omitempty"`
	ObjectName string `json:"object_name,omitempty"`
	ObjectText string `json:"object_text,omitempty"`
}

// describe fills the field definitions.
func (o *object) describe(database string) {
	name := o.nameIn(database)
	add := func(d definition) {
		text, _ := json.Marshal(d) // strings cannot fail
		o.definitions = append(o.definitions, string(text))
	}
	if o.kind != isTable {
		add(definition{Object: o.kind, ObjectName: name, ObjectText: o.create})
		return
	}
	for _, c := range o.columns {
		add(definition{Column: name + "." + c.name, Type: c.definition, Nullable: &c.isNullable})
	}
	lines, options := o.parts()
	for _, line := range lines[len(o.columns):] {
		switch {
		case strings.HasPrefix(line, "PRIMARY"):
			add(definition{Constraint: "PRIMARY", Table: name, Definition: line})
		case strings.HasPrefix(line, "CONSTRAINT"):
			add(definition{Constraint: firstName(line), Table: name, Definition: line})
		default:
			add(definition{Index: name + "." + firstName(line), Definition: line})
		}
	}
	add(definition{Object: isTable, ObjectName: name, ObjectText: options})
}
