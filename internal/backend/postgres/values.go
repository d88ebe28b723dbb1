package postgres

import (
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/fencepost-sim/fencepost/internal/backend/sqltext"
)

func columnsOf(m message) []pgproto3.FieldDescription {
	var description pgproto3.RowDescription
	_ = description.Decode(m.body()) // server output is well-formed
	return description.Fields
}

// firstValues describes the start of the first row of a result, such as "id = 7, owner = NULL".
func (b *batch) firstValues(output []message) string {
	const maxValues = 4
	var row pgproto3.DataRow
	if m := find(output, 'D'); m == nil || b.source == nil || b.source.secret || row.Decode(m.body()) != nil {
		return ""
	}
	columns := b.source.columns // a client that has prepared the statement need not ask again
	if m := find(output, 'T'); m != nil {
		columns = columnsOf(m)
	}
	var shown []string
	for i, column := range columns[:min(len(columns), len(row.Values), maxValues)] {
		value := decodeParameter(column.DataTypeOID, isBinary(b.resultFormats, i), row.Values[i]).String()
		if sqltext.IsSecretColumn(string(column.Name)) {
			value = "…"
		}
		shown = append(shown, fmt.Sprintf("%s = %s", column.Name, value))
	}
	if len(columns) > maxValues {
		shown = append(shown, "…")
	}
	return strings.Join(shown, ", ")
}

// isBinary applies the protocol's rule: no format means text, and a single one holds for all.
func isBinary(formats []int16, i int) bool {
	return len(formats) > 0 && formats[min(i, len(formats)-1)] == pgtype.BinaryFormatCode
}
