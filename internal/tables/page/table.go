package page

// The page of a crash table.

import (
	"io"

	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

// WriteTable writes the page of a test's crash table.
func WriteTable(out io.Writer, test string, table *crashtable.Table) error {
	data := struct {
		Test  string
		Table *crashtable.Table
	}{test, table}
	return Templates().ExecuteTemplate(out, "table.html", data)
}
