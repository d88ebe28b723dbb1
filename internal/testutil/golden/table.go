package golden

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

var markdownTable = regexp.MustCompile(`(?m)(^\|.*\n)+`)

// Table is like Compare for the first table after a heading of a Markdown page. The first row is
// the table's header. The rest of the page is left alone.
func Table(t testing.TB, file, heading string, rows [][]string) {
	t.Helper()
	page, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	before, section, _ := strings.Cut(string(page), heading+"\n")
	span := markdownTable.FindStringIndex(section)
	if span == nil {
		t.Fatalf("%s has no table after %q", file, heading)
	}
	var table strings.Builder
	for i, row := range rows {
		table.WriteString("| " + strings.Join(row, " | ") + " |\n")
		if i == 0 {
			table.WriteString(strings.Repeat("|---", len(row)) + "|\n")
		}
	}
	Compare(t, file, before+heading+"\n"+section[:span[0]]+table.String()+section[span[1]:])
}
