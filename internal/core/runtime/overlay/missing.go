package overlay

import (
	"os"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// conflict begins the reason for a build flag that rules the runtime overlay out.
const conflict = "it cannot be combined with -"

// MissingByAccident reports whether the running test asked for the runtime overlay and lacks it,
// although the user has neither turned it off nor chosen a flag such as -asan.
//
// Call it during a test. It reads Variable, and go test reuses a cached result only while the
// variables that the test has read keep their values.
func MissingByAccident() bool {
	off, reason := os.Getenv(Variable) == "off", Fallback()
	return hooks.Runtime == nil && !off && reason != "" && !strings.HasPrefix(reason, conflict)
}
