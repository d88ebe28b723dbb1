// Package connect is for tests of code that connects to MongoDB with nothing but a connection
// string. It does the same as simtest.Main, which new tests should call.
//
//	func TestMain(m *testing.M) { connect.Main(m) }
package connect

import (
	"os"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
)

// Main is simtest.Main. It needs the go command, and must run in the package's directory, as it
// does under go test.
func Main(m *testing.M) {
	overlay.Rebuild()
	os.Exit(m.Run())
}
