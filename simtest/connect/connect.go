// Package connect exists only for compatibility. New tests call simtest.Main, which also survives a
// fatal error of the code under test, and reports its plan.
//
//	func TestMain(m *testing.M) { connect.Main(m) }
package connect

import (
	"os"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
)

// Main runs the tests under the deterministic runtime, and exits. It needs the go command, and must
// run in the package's directory, as it does under go test.
func Main(m *testing.M) {
	overlay.Rebuild()
	os.Exit(m.Run())
}
