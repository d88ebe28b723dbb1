package long

import (
	"fmt"
	"strings"
	"testing"
)

// skipRecorder keeps the message of a skip, and lets the test go on.
type skipRecorder struct {
	testing.TB
	message string
}

func (r *skipRecorder) Skipf(format string, values ...any) {
	r.message = fmt.Sprintf(format, values...)
}

func TestOnlyItsJobRunsASlowTest(t *testing.T) {
	for _, c := range []struct {
		job, asked string
		command    string // in the message of the skip; empty if the test runs
	}{
		{"verdicts", "", ".ci/long verdicts"},
		{"verdicts", "run", ".ci/long verdicts"},
		{"verdicts", "seeds", ".ci/long verdicts"},
		{"verdicts", "verdicts", ""},
		{"verdicts", "all", ""},
	} {
		t.Setenv(variable, c.asked)
		slow := &skipRecorder{TB: t}
		Only(slow, c.job)
		if !strings.Contains(slow.message, c.command) || (slow.message == "") != (c.command == "") {
			t.Errorf("%+v: got %q", c, slow.message)
		}
	}
}
