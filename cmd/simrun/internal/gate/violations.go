package gate

// The violations of a failed test. Package simtest hands over a record of each of its failures. Of
// any other failure there is only what go test prints.

import (
	"fmt"
	"strings"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/testjson"
	"github.com/fencepost-sim/fencepost/internal/core/attribute"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/reports"
)

// isDataLine reports whether output only repeats the attribute of a record or of a table's cell.
// There are dozens, which would bury the log of a failure.
func isDataLine(event testjson.Event) bool {
	attr, isAttr := strings.CutPrefix(event.Output, "=== ATTR  "+event.Test+" ")
	key, _, _ := strings.Cut(attr, " ")
	return isAttr && (attribute.Key(key) == attribute.Cell || attribute.Key(key) == attribute.Record)
}

// violations returns at least one. The first has the test's whole output as its story.
func (t *testResults) violations(event testjson.Event, output, rerun string) []reports.Violation {
	var all []reports.Violation
	for _, record := range attribute.Receive[runner.Record](t.takeAll(event, attribute.Record)) {
		if what, printed := headlineOf(record, output); printed {
			record.Reproduce = rerun + " " + shell.Join(record.Flags...)
			violation := reports.ViolationOf(record, what, record.Text)
			violation.Lines = t.lines(event, what)
			all = append(all, violation)
		}
	}
	if all == nil || panics.MatchString(output) {
		what := reason(output, t.folder(event.Package))
		all = append([]reports.Violation{{What: what, Lines: t.lines(event, what), Reproduce: rerun}}, all...)
	}
	all[0].Story = output
	return all
}

// headlineOf returns the first line of a record's text, after the line at which go test has printed
// it. It reports false if the test has expected the failure, and has kept it from go test.
func headlineOf(record runner.Record, output string) (headline string, printed bool) {
	first, _, _ := strings.Cut(record.Text, "\n")
	for _, m := range message.FindAllStringSubmatch(output, -1) {
		if m[3] == first {
			return fmt.Sprintf("%s:%s: %s", m[1], m[2], m[3]), true
		}
	}
	return first, strings.Contains(output, first)
}
