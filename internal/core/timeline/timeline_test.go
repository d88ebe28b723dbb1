package timeline

import (
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
)

func TestFailoverSaysWhatItHasLost(t *testing.T) {
	for want, fault := range map[string]faults.Fault{
		"no commit is lost":         {Kind: faults.PostgresFailover},
		"the last 2 of its commits": {Kind: faults.PostgresFailover, Count: 2},
		"the last 1 of its writes":  {Kind: faults.RedisFailover},
	} {
		if got := Fault(fault, true); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
