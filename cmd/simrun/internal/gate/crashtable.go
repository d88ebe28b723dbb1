package gate

import (
	"encoding/json"

	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/reports"
)

// tablesOf puts together the crash tables of a test. Each attribute is a table with one cell or one
// claim, and a cell that comes again begins the table of the test's next Check.
func tablesOf(test string, attributes []string) []reports.TestTable {
	var tables []reports.TestTable
	for _, value := range attributes {
		var part reports.CrashTable
		if json.Unmarshal([]byte(value), &part) != nil {
			continue // the test's own output still has the table
		}
		if len(part.Cells) != 1 {
			if len(tables) > 0 {
				last := &tables[len(tables)-1].Table
				last.Claims = append(last.Claims, part.Claims...)
				last.Found = append(last.Found, part.Found...)
				last.Endings = append(last.Endings, part.Endings...)
				crashtable.JoinFindings(last, part)
				last.Remarks = append(last.Remarks, part.Remarks...)
				last.Reference = append(last.Reference, part.Reference...)
			}
			continue
		}
		cell := part.Cells[0]
		if len(tables) > 0 {
			last := &tables[len(tables)-1].Table
			if last.Title == part.Title && last.Cell(cell.Window, cell.Fault) == nil {
				last.Cells = append(last.Cells, cell)
				continue
			}
		}
		tables = append(tables, reports.TestTable{Test: test, Table: part})
	}
	return tables
}
