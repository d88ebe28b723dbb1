package audit

// Which tests are audited. A false claim is a flaw of Fencepost, so it must not fail a user's test.

import (
	"os"
	"runtime/debug"
	"strings"
)

// IsOn holds in the tests of Fencepost's own modules. AUDIT_FINDINGS=1 sets it in any other, as for
// a trial on public code.
var IsOn = isOwnTest() || os.Getenv("AUDIT_FINDINGS") != ""

func isOwnTest() bool {
	build, ok := debug.ReadBuildInfo()
	return ok && strings.HasPrefix(build.Path, "github.com/fencepost-sim/fencepost/")
}
