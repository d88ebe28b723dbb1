package sqlite

import (
	"database/sql/driver"
	"errors"
	"reflect"
	"strings"
	"testing"
)

func TestOnlyASingleStatementIsExplained(t *testing.T) {
	for query, want := range map[string]bool{
		"select 1;\n":                                true,
		"select ';' -- ; delete from t":              true,
		"/* ; */ WITH c AS (select 1) delete from t": true,
		"select 1; delete from t":                    false,
		`select "'"; delete from t where a = "'"`:    false,
		"select [--]; delete from t":                 false,
		"pragma foreign_keys = on":                   false,
	} {
		if got := describe(query).isPlain; got != want {
			t.Errorf("%q is explained: %t", query, got)
		}
	}
}

func TestSecretsAreNotShown(t *testing.T) {
	for _, query := range []string{
		"update users set password = 'hunter2'", `update users set password = "hunter2"`,
		"PRAGMA main.textkey = hunter2", "attach 'file:a.db?hexkey=hunter2' as a",
	} {
		s := describe(query)
		shown := s.Point + s.Text + s.parameters([]any{1234}) + s.errorText(errors.New(`near "hunter2": syntax error`))
		if strings.Contains(shown, "hunter2") || strings.Contains(shown, "1234") {
			t.Errorf("%s shows %s", query, shown)
		}
	}
	if got := describe("insert into users values (?, ?)").parameters([]any{"hunter2", 7}); got != "?2 = 7" {
		t.Errorf("the parameters are %s", got)
	}
}

type (
	otherConn  struct{ driver.Conn }
	sqliteConn struct{ driver.Conn }
	tracedConn struct {
		otherConn
		parent driver.Conn
	}
)

func (*sqliteConn) FencepostStandIn() {}

func TestAWrappedConnectionIsFound(t *testing.T) {
	inner := &sqliteConn{}
	if got := unwrap(reflect.ValueOf(tracedConn{parent: &otherConn{inner}}), 4); got != inner {
		t.Errorf("got %#v", got)
	}
	if got := unwrap(reflect.ValueOf(tracedConn{parent: (*otherConn)(nil)}), 4); got != nil {
		t.Errorf("another store has %#v", got)
	}
}
