package spellings

// The bugs that need a store of SQL to abort work, or a pool to replace a connection.

import (
	"context"
	"crypto/rand"
	"database/sql"
	"net/http"
	"regexp"
	"strings"
	"time"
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
		name: "failed-statement", thing: "item", serve: orderDespiteError, stores: []string{"mysql", WithJournal},
		finding: regexp.MustCompile(`loses .*users`), class: toldSuccess, call: "s.write(tx.Exec, user)",
	},
	{
		name: "announced-rollback", thing: "item", serve: lockAccount, stores: []string{"postgres", "mysql", WithJournal},
		finding: regexp.MustCompile(`announces a write to receipts\w* that is rolled back`), class: needsNoFault, call: "s.write(tx.Exec, link)",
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

// orderDespiteError goes on after a failed write in its faulty form. It stops after a deadlock,
// which is another bug.
func orderDespiteError(c *call) error {
	s := c.Client.(SQL)
	tx, err := s.DB.Begin()
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if _, err := s.write(tx.Exec, Write{Table: Receipts, Key: c.user, Value: "issued"}); err != nil {
		return err
	}
	user := Write{Table: Users, Key: c.user, Value: "paid"}
	_, err = s.write(tx.Exec, user)
	if err != nil && (c.isFixed || strings.Contains(err.Error(), "Deadlock")) {
		return err
	}
	return tx.Commit()
}

// lockAccount stores a token and sends a link with it. The faulty form never commits.
func lockAccount(c *call) error {
	s := c.Client.(SQL)
	tx, err := s.DB.Begin()
	if err != nil {
		return err
	}
	defer tx.Rollback()
	link := Write{Table: Receipts, Key: c.user, Value: rand.Text(), IsChecked: true}
	if _, err := s.write(tx.Exec, link); err != nil {
		return err
	}
	if c.isFixed {
		if err := tx.Commit(); err != nil {
			return err
		}
		if link.Value, err = c.Read(Receipts, c.user); err != nil { // an earlier try may have stored one
			return err
		}
	}
	request, _ := http.NewRequest(http.MethodPost, "http://"+bank+"/links", strings.NewReader(link.Value)) // it is valid
	request.Header.Set(keyHeader, link.Value)
	return accepted((&http.Client{Timeout: 5 * time.Second}).Do(request))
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
