package mysql

// The data that runs begin with, as SQL. A copy of the files would need a restart for each run.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/backend/mysql/wire"
)

type image struct {
	catalog  catalog
	contents map[key]content
	globals  map[string]string // those that differ from the defaults
	// generation keeps a run from repeating the random keys that are in the data.
	generation int
	unreplayed []string
}

// content is what one table holds.
type content struct {
	inserts []string
	rows    []string // as JSON
	counter uint64
}

// dump needs every client to have left.
func (s *server) dump() (_ *image, err error) {
	s.shared.waitsReally = 1
	s.changes.add(effects{isDynamic: true})
	if err := s.refresh(); err != nil {
		return nil, err
	}
	m := &image{catalog: s.catalog, contents: map[key]content{}, generation: 1}
	if s.image != nil {
		m.generation += s.image.generation
	}
	for _, table := range m.catalog.tables() {
		rows, err := s.rows(table.selectSQL())
		if err != nil {
			return nil, err
		}
		counter, err := s.counterOf(table)
		if err != nil {
			return nil, err
		}
		m.contents[table.key] = content{table.insertSQL(rows), table.toJSON(rows), counter}
	}
	if m.globals, err = s.globals(); err != nil {
		return nil, err
	}
	maps.DeleteFunc(m.globals, func(name, value string) bool { return value == s.defaults[name] })
	m.unreplayed = effectsOf(strings.Join(slices.Sorted(maps.Keys(m.globals)), " ")).unreplayed
	for _, o := range m.catalog {
		m.unreplayed = append(m.unreplayed, o.body.unreplayed...)
	}
	if s.changes.isIrreversible {
		m.unreplayed = append(m.unreplayed, "MySQL's runs begin without what the setup has done to accounts, plugins or the database mysql")
	}
	return m, nil
}

func (o *object) insertSQL(rows [][]wire.Value) (statements []string) {
	const batchSize = 1 << 18 // bytes, far below max_allowed_packet
	stored := func(text func(column int) string) string {
		var list []string
		for i, c := range o.columns {
			if !c.isGenerated {
				list = append(list, text(i))
			}
		}
		return "(" + strings.Join(list, ",") + ")"
	}
	columns := stored(func(i int) string { return quote(o.columns[i].name) })
	var batch strings.Builder
	for at, row := range rows {
		batch.WriteString("," + stored(func(i int) string { return row[i].SQL() }))
		if batch.Len() > batchSize || at == len(rows)-1 {
			statements = append(statements, fmt.Sprintf("insert into %s %s values %s", o.sql(), columns, batch.String()[1:]))
			batch.Reset()
		}
	}
	return statements
}

func (s *server) globals() (map[string]string, error) {
	rows, err := s.rows("show global variables")
	values := map[string]string{}
	for _, row := range rows {
		values[row[0].Text] = row[1].Text
	}
	// A dump may set these, which cannot be set back. Without a binary log they stay as they are.
	delete(values, "gtid_executed")
	delete(values, "gtid_purged")
	return values, err
}
