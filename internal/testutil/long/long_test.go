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

func TestASlowTestRunsOnlyIfItIsAskedFor(t *testing.T) {
	for asked, skips := range map[string]bool{"": true, "all": false} {
		t.Setenv(variable, asked)
		slow := &skipRecorder{TB: t}
		Only(slow)
		if strings.Contains(slow.message, "LONG_TESTS=all") != skips {
			t.Errorf("with %q: got %q", asked, slow.message)
		}
	}
}
