package mysql

// Restoring an image after a run. The same rows are not enough for a replay: deleted rows bound gap
// locks until they are purged, and the statistics choose the index whose entries get locked.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// changes is what a run may have done to its server.
type changes struct {
	effects
	unread effects // the part that server.refresh has not seen
}

func newChanges() changes { return changes{newEffects(), newEffects()} }

func (c *changes) add(e effects) {
	e.mentioned = nil
	c.merge(e)
	e.written = nil
	c.unread.merge(e)
}

func (s *server) isReusable() bool {
	return s.failure == nil && !s.changes.isIrreversible && s.shared.monotonic < 10*firstMonotonic
}

func (s *server) restore(want *image) error {
	s.shared.waitsReally = 1
	if s.image != want {
		s.image = want
		s.changes.isDynamic = true // nothing that is there can stay
	}
	if !s.changes.defines && !s.changes.isDynamic && !s.changes.setsGlobals && len(s.changes.written) == 0 {
		return s.closeTables()
	}
	for _, step := range []func() error{s.releasePurge, s.restoreGlobals, s.refresh, s.restoreObjects, s.closeTables, s.holdPurge} {
		if err := step(); err != nil {
			return fmt.Errorf("MySQL: restore the initial data: %w", err)
		}
	}
	s.catalog = want.catalog
	isIrreversible := s.changes.isIrreversible
	s.changes = newChanges()
	s.changes.isIrreversible = isIrreversible
	return nil
}

// holdPurge keeps what a run deletes. MySQL's purge merely gets no turn. MariaDB's cannot be
// adopted, so it finishes its work, and then an old snapshot leaves it no more.
func (s *server) holdPurge() error {
	if !s.isMariaDB {
		return nil
	}
	_, err := s.snapshot.query("set global innodb_max_purge_lag_wait = 0; start transaction with consistent snapshot")
	return err
}

func (s *server) releasePurge() error {
	if !s.isMariaDB {
		return nil
	}
	_, err := s.snapshot.query("commit")
	return err
}

func (s *server) restoreGlobals() error {
	if !s.changes.setsGlobals && !s.changes.isDynamic {
		return nil
	}
	have, err := s.globals()
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(have)) {
		want, ok := s.image.globals[name]
		if !ok {
			want = s.defaults[name]
		}
		if want == have[name] {
			continue
		}
		if _, err := strconv.ParseFloat(want, 64); err != nil {
			want = literal(want)
		}
		if err := s.exec("set global " + name + " = " + want); err != nil {
			return err
		}
	}
	return nil
}

// outdated returns the objects that must be dropped if they exist, and created if the image has
// them.
func (s *server) outdated() map[key]bool {
	const maxRefilled = 200 // rows; more take longer to delete than the table takes to create
	outdated := map[key]bool{}
	all := s.catalog
	if !slices.Equal(s.catalog, s.image.catalog) {
		all = slices.Concat(s.catalog, s.image.catalog)
		for _, o := range all {
			have := s.catalog.find(o.key)
			want := s.image.catalog.find(o.key)
			if have == nil || want == nil || have.create != want.create || have.settings != want.settings || have.position != want.position {
				outdated[o.key] = true
				outdated[key{isTable, o.database, o.table}] = o.kind == isTrigger // which keeps their order
			}
		}
	}
	for _, o := range all { // a table precedes its triggers
		var isOutdated bool
		switch o.kind {
		case isTable:
			canRefill := o.isPlain && !s.isMariaDB && len(s.image.contents[o.key].rows) <= maxRefilled
			isOutdated = s.changes.redefines(o) || (s.changes.written[o.word] && !canRefill)
		case isTrigger: // it must not fire while its table is filled
			isOutdated = outdated[key{isTable, o.database, o.table}] || s.changes.written[strings.ToLower(o.table)]
		}
		if isOutdated || outdated[key{isDatabase, o.database, o.database}] {
			outdated[o.key] = true
		}
	}
	return outdated
}

func (s *server) restoreObjects() error {
	outdated := s.outdated()
	isOutdated := func(o *object) bool { return outdated[o.key] }
	for _, o := range slices.Backward(s.catalog.filter(isOutdated)) {
		if err := s.exec(fmt.Sprintf("drop %s %s", o.kind, o.sql())); err != nil {
			return err
		}
	}
	written := s.image.catalog.tables().filter(func(o *object) bool { return s.changes.written[o.word] && !outdated[o.key] })
	if err := s.refill(written); err != nil {
		return err
	}
	return s.createAll(s.image.catalog.filter(isOutdated))
}

// refill also purges what else the run has left.
func (s *server) refill(tables catalog) error {
	var deletes, inserts []string
	for _, table := range tables {
		deletes = append(deletes, "delete from "+table.sql())
		inserts = append(inserts, s.image.contents[table.key].inserts...)
	}
	if err := s.exec(deletes...); err != nil {
		return err
	}
	if s.purger != nil {
		s.purger.turn(nil)
	}
	if err := s.exec(inserts...); err != nil {
		return err
	}
	return s.restoreCounters(tables)
}

func (s *server) restoreCounters(tables catalog) error {
	for _, table := range tables {
		if table.hasCounter && s.hasFastCounter(table) {
			if err := s.setCounter(table, s.image.contents[table.key].counter); err != nil {
				return err
			}
		}
	}
	return nil
}

// closeTables makes the next run read the stored statistics again. It includes the tables that were
// only read: opening one updates the optimizer's estimates, and using a cached one does not.
func (s *server) closeTables() error {
	var list []string
	for _, table := range s.image.catalog.tables() {
		list = append(list, table.sql())
	}
	if len(list) == 0 {
		return nil
	}
	return s.exec("flush tables " + strings.Join(list, ", "))
}

// createAll tries an object again after the others, since a view may need a later one.
func (s *server) createAll(objects catalog) error {
	for pending := objects; len(pending) > 0; {
		var failed catalog
		var first error
		for _, o := range pending {
			err := s.create(o)
			if err == nil {
				continue
			}
			err = fmt.Errorf("the %s %s: %w", o.kind, o.sql(), err)
			if !hasCode(err, noSuchTable) {
				return err
			}
			failed = append(failed, o)
			first = cmp.Or(first, err)
		}
		if len(failed) == len(pending) {
			return first
		}
		pending = failed
	}
	return s.restoreCounters(objects.tables())
}

func (s *server) create(o *object) error {
	if o.kind == isUser || o.kind == isDatabase {
		return s.exec(o.create)
	}
	content := s.image.contents[o.key]
	create := o.createSQL()
	if content.counter > 1 {
		create = strings.Replace(create, "\n)", fmt.Sprint("\n) AUTO_INCREMENT=", content.counter), 1)
	}
	if strings.HasSuffix(create, ";") { // MySQL keeps that in a body only if the script goes on
		create += " do 0"
	}
	scripts := append([]string{"use " + quote(o.database) + o.settings, create}, content.inserts...)
	if len(content.inserts) > 0 {
		scripts = append(scripts, "analyze table "+o.sql())
	} else if o.hasCounter {
		scripts = append(scripts, o.selectSQL()) // setCounter needs InnoDB to have opened it
	}
	err := s.exec(scripts...)
	return cmp.Or(err, s.exec(controlSQL))
}
