package mysql

import (
	"fmt"
	"math"
	"slices"
)

func (s *server) hasFastCounter(table *object) bool { return table.isPlain && !s.isMariaDB }

// setCounter sets the next AUTO_INCREMENT of a table that the control session has just used.
func (s *server) setCounter(table *object, next uint64) error {
	if !s.hasFastCounter(table) {
		return s.exec(fmt.Sprintf("alter table %s auto_increment = %d", table.sql(), next))
	}
	s.shared.counter = next
	s.control.turn([]byte(table.database + "/" + table.name + "\x00"))
	return s.failure
}

// gaps is the state of store.varyNumbers.
type gaps struct {
	round, count uint64
	varied       []key
}

func (o *object) maxCounter() uint64 {
	switch o.columns[slices.IndexFunc(o.columns, func(c column) bool { return c.isCounter })].dataType {
	case "tinyint":
		return math.MaxInt8
	case "smallint":
		return math.MaxInt16
	case "mediumint":
		return 1<<23 - 1
	case "bigint":
		return math.MaxInt64
	}
	return math.MaxInt32
}

// varyNumbers implements state.Store.VaryNumbers. If a round comes again, it spares the short
// counters, which would run out.
func (s *store) varyNumbers(round int) {
	comesAgain := s.gaps.round == uint64(round)
	s.gaps.round = uint64(round)
	s.gaps.varied = slices.DeleteFunc(s.gaps.varied, func(k key) bool {
		table := s.server.catalog.find(k)
		return !comesAgain || table == nil || !table.hasCounter || table.maxCounter() >= math.MaxInt32
	})
	if s.server.refresh() == nil {
		s.leaveGaps()
	}
}

// leaveGaps gives each new counter a gap that no other counter and no other round has, as far as
// half of its remaining numbers allow. After an error, its numbers are merely compared as they are.
func (s *store) leaveGaps() {
	const maxRounds, stride = 4, 10007
	if s.gaps.round == 0 {
		return
	}
	for _, table := range s.server.catalog {
		if !table.hasCounter || slices.Contains(s.gaps.varied, table.key) {
			continue
		}
		s.gaps.varied = append(s.gaps.varied, table.key)
		s.gaps.count++
		next, err := s.server.counterOf(table)
		if err != nil || next >= table.maxCounter() {
			continue
		}
		room := table.maxCounter() - next
		gap := (maxRounds*s.gaps.count + s.gaps.round) * min(stride, room/256+1) % (room/2 + 1)
		s.server.changes.written[table.word] = true
		_ = s.server.setCounter(table, next+gap)
	}
}
