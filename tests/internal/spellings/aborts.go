package spellings

// The bugs that need a store of SQL to abort work, or a pool to replace a connection.

import (
	"context"
	"database/sql"
	"regexp"
	"strings"
)

// WithJournal is the name of a store of SQLite whose readers block a commit.
const WithJournal = "sqlite-journal"

var bugsOfAborts = []bug{
	{
		name: "resumed-transaction", thing: "item", serve: orderThroughDeadlock, stores: []string{"mysql"},
		finding: regexp.MustCompile(`loses .*users`), class: toldSuccess, call: "s.write(tx.Exec, w)",
	},
	{
		name: "open-transaction", thing: "item", serve: orderByHand, stores: []string{WithJournal}, start: allowReader,
		finding: regexp.MustCompile(`loses .*receipts`), class: toldSuccess, call: `exec("commit")`,
	},
	{
		name: "lost-setting", thing: "item", serve: orderInRegion, start: setRegion, stores: []string{"postgres", "mysql"},
		finding: regexp.MustCompile(`receipts`), class: needsNoFault, call: "region.String",
	},
}

// orderThroughDeadlock repeats only the failed statement in its faulty form.
func orderThroughDeadlock(c *call) error {
	s := c.Client.(SQL)
	tx, err := s.DB.Begin()
	if err != nil {
		return err
	}
	defer tx.Rollback()
	for _, w := range []Write{{Table: Users, Key: c.user, Value: "paid"}, {Table: Receipts, Key: c.user, Value: "issued"}} {
		_, err := s.write(tx.Exec, w)
		if err != nil && !c.isFixed && strings.Contains(err.Error(), "Deadlock") {
			_, err = s.write(tx.Exec, w)
		}
		if err != nil {
			return err
		}
	}
	return tx.Commit()
}

// allowReader lets the pool have a second connection, since nothing can lock out the only one.
func allowReader(c Client) error {
	c.(SQL).DB.SetMaxOpenConns(2)
	return nil
}

// orderByHand takes a busy commit for a late one in its faulty form.
func orderByHand(c *call) error {
	s := c.Client.(SQL)
	ctx := context.Background()
	conn, err := s.DB.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	exec := func(statement string, args ...any) (sql.Result, error) {
		return conn.ExecContext(ctx, statement, args...)
	}
	if _, err := exec("begin"); err != nil {
		return err
	}
	_, err = s.write(exec, Write{Table: Receipts, Key: c.user, Value: "issued"})
	if err == nil {
		_, err = exec("commit")
	}
	if err == nil || (!c.isFixed && strings.Contains(err.Error(), "locked")) {
		return nil
	}
	_, _ = exec("rollback") // the error may have done that
	return err
}

func setRegion(client Client) error {
	s := client.(SQL)
	_, err := s.DB.Exec(s.setRegion)
	return err
}

// orderInRegion relies on the setting of the start in its faulty form.
func orderInRegion(c *call) error {
	s := c.Client.(SQL)
	tx, err := s.DB.Begin()
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if c.isFixed {
		if _, err := tx.Exec(s.setRegion); err != nil {
			return err
		}
	}
	var region sql.NullString
	if err := tx.QueryRow(s.readRegion).Scan(&region); err != nil {
		return err
	}
	if _, err := s.write(tx.Exec, Write{Table: Receipts, Key: c.user, Value: "for " + region.String}); err != nil {
		return err
	}
	return tx.Commit()
}
