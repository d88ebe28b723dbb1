package chaos

import (
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/reports"
)

// rowWithoutFault returns the report of a row whose fault was not injected.
func rowWithoutFault(t *testing.T, name string, handlersVisible bool) *Report {
	t.Helper()
	row := rows.Named(rows.Of(queue.Protocol(), 2), name)
	report := &Report{Result: reports.Result{Name: name}, window: name}
	report.skipRow(row, &player.Round{HandlersVisible: handlersVisible})
	return report
}

func serviceTable(rows ...*Report) *TableReport {
	requireOneChecked(rows...)
	table := &TableReport{Reports: rows}
	table.addRows("service", nil)
	return table
}

func TestARowOutOfReachFailsATableOnlyIfNoRowWasChecked(t *testing.T) {
	unseen := func() *Report { return rowWithoutFault(t, "crash-during-handler", false) }
	polling := func() *Report { return rowWithoutFault(t, "dropped-notification", true) }
	missed := rowWithoutFault(t, "heartbeat-stall", true)
	for name, c := range map[string]struct {
		rows []*Report
		want string
	}{
		"beside a pass": {
			[]*Report{unseen(), {}, polling()},
			"These rows were not checked: crash-during-handler, dropped-notification.\nIT HOLDS",
		},
		"beside a violation": {[]*Report{unseen(), violated("")}, "crash-during-handler.\nIT DOES NOT HOLD"},
		"all out of reach":   {[]*Report{unseen(), polling()}, "INCONCLUSIVE"},
		"within reach":       {[]*Report{{}, missed}, "INCONCLUSIVE"},
	} {
		table := serviceTable(c.rows...)
		var out strings.Builder
		err := table.print(&out)
		if err != nil || !strings.Contains(out.String(), c.want) || table.Holds() != strings.HasSuffix(c.want, "IT HOLDS") {
			t.Errorf("%s: want %q; got %t, %v:\n%s", name, c.want, table.Holds(), err, &out)
		}
	}
}

func TestARowOutOfReachIsInEveryReportAndIsNoPass(t *testing.T) {
	results, _ := serviceTable(&Report{}, rowWithoutFault(t, "dropped-notification", true)).Files("")
	const reason = "not checked: no worker reached the injection point: none got a notification from a change stream"
	wants := map[string][]string{
		"index.html":   {reason, "1 of 2 were not checked"},
		"results.json": {reason, `"holds": 1`, `"skipped": 1`},
		"results.csv":  {"dropped-notification,0,0,,skipped,,," + reason},
		"junit.xml":    {`<skipped message="` + reason},
		"summary.md":   {reason, "1 of 2 hold, 1 skipped"},
	}
	for _, format := range reports.Formats {
		var out strings.Builder
		if err := format.Write(&out, results); err != nil {
			t.Fatal(err)
		}
		for _, want := range wants[format.File] {
			if !strings.Contains(out.String(), want) {
				t.Errorf("%s lacks %q:\n%s", format.File, want, &out)
			}
		}
	}
}
