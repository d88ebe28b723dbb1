package simtest

// Handing the record of a failure to the test, and to the gate that runs it.

import (
	"cmp"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/attribute"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
)

// failWith fails the test with the text of a record. The gate gets the record itself.
func failWith(t testing.TB, record runner.Record) {
	t.Helper()
	record.TestName = cmp.Or(record.TestName, t.Name())
	t.Error(record.Text)
	attribute.Send(t, attribute.Record, record)
}

// withIssuers adds the user's lines at which the last fault has hit. That takes a replay, so it is
// done only for the gate.
func withIssuers(found runner.Explained) runner.Record {
	s, ok := found.Failure.Subject.(subject)
	if ok && attribute.UnderGate() && found.Failure.Outcome.Journal != nil {
		found.Issuers = finding.CallersOf(s, found.Failure.Outcome).SourcesOfFault()
	}
	return found.Record
}
