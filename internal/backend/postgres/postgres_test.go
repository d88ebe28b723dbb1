package postgres

import (
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"
)

func TestStatementsInTheJournal(t *testing.T) {
	for sql, want := range map[string]portal{
		"-- ping": {"postgres.ping", "ping"},
		"-- name: It's\nUPDATE \"Jobs\"\n\tSET a = '--'": {"postgres.update.jobs", `UPDATE "Jobs" SET a = '--'`},
		"select 'from x' from (select 1 from s.t) u":     {"postgres.select.s.t", "select 'from x' from (select 1 from s.t) u"},
		`alter role a password E'x\'y'`:                  {"postgres.alter", "alter role a password '…'"},
		"alter role a password $p$x$p$":                  {"postgres.alter", "alter role a password '…'"},
		"()":                                             {"postgres.statement", "()"},
	} {
		if got := newStatement(sql).portal; got != want {
			t.Errorf("%q: %q, want %q", sql, got, want)
		}
	}
}

func TestFirstValuesHideSecrets(t *testing.T) {
	output := []message{encode(&pgproto3.RowDescription{Fields: []pgproto3.FieldDescription{
		{Name: []byte("id"), DataTypeOID: pgtype.Int2OID}, {Name: []byte("owner")}, {Name: []byte("api_token")},
	}}), encode(&pgproto3.DataRow{Values: [][]byte{{0, 7}, nil, []byte("hunter2")}})}
	for sql, want := range map[string]string{"table t": "id = 7, owner = NULL, api_token = …", "table secrets": ""} {
		b := batch{bound: bound{source: newStatement(sql), resultFormats: []int16{pgtype.BinaryFormatCode}}}
		if got := b.firstValues(output); got != want {
			t.Errorf("%s: %q, want %q", sql, got, want)
		}
	}
}
