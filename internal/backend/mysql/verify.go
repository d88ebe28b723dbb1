package mysql

// A symbol may be exported and yet behave otherwise, for example if the compiler has inlined its
// calls. So each start tries what the library relies on.

import (
	"bytes"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/internal/backend/lockstep"
	"github.com/fencepost-sim/fencepost/internal/backend/mysql/wire"
)

func (s *server) verify() error {
	const lastID = 0x1234567890 // unlike any other word in InnoDB's record of a table
	s.shared.waitsReally = 1
	err := s.exec("create database probe; create table probe.t (id bigint auto_increment primary key)",
		fmt.Sprintf("insert into probe.t values (%d)", int64(lastID)))
	if err != nil {
		return err
	}
	s.listsTables = bytes.Contains(s.control.tables, []byte("w./probe/t\x00"))
	table := &object{key: key{isTable, "probe", "t"}, isPlain: true}
	for _, next := range []uint64{lastID + 1, lastID + 7} {
		if err := s.setCounter(table, next); err != nil {
			return err
		}
	}
	s.shared.shortUUID = 5
	for _, check := range []struct{ what, sql, want string }{
		{"the clock", "select unix_timestamp()", fmt.Sprint(lockstep.Epoch.Unix())},
		{"CONNECTION_ID()", "select connection_id()", fmt.Sprint(controlID)},
		{"UUID()", "select right(uuid(), 17)", "8000-000000000000"},
		{"UUID_SHORT()", "select uuid_short()", "5"},
		{"AUTO_INCREMENT", "begin; insert into probe.t values (); select last_insert_id()", fmt.Sprint(int64(lastID + 7))},
	} {
		results, err := s.query(check.sql)
		if err != nil {
			return err
		}
		if got := results[len(results)-1].Row(0)[0].Text; got != check.want {
			return fmt.Errorf("this build cannot run in lockstep: %s gives %s instead of %s", check.what, got, check.want)
		}
	}
	if err := s.verifyLockWait(); err != nil {
		return err
	}
	s.shared.waitsReally = 1
	return s.exec("rollback; drop database probe")
}

// verifyLockWait waits for the row that the control session has inserted.
func (s *server) verifyLockWait() error {
	s.shared.waitsReally = 0
	c, _, err := s.connect(firstClientID, wire.NewLogin("probe"))
	if err != nil {
		return err
	}
	defer c.close()
	c.turn(wire.Command(wire.Query, "set innodb_lock_wait_timeout = 1; delete from t"))
	hasWaited := c.wait == rowLock
	s.runUntil(lockstep.Epoch.Add(5 * time.Second))
	_, err = wire.ParseResults(c.takeOutput())
	if !hasWaited || !hasCode(err, lockWaitTimeout) {
		return fmt.Errorf("this build cannot run in lockstep: a row lock does not time out in virtual time (%v)", err)
	}
	return nil
}
