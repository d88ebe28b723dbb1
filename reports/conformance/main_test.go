// Package conformance checks reports in a browser, against schemas, and with the parsers of other
// projects. It is a module of its own, so that users do not depend on those.
package conformance

import (
	"fmt"
	"os"
	"testing"

	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/gcpolicy"
)

func TestMain(m *testing.M) {
	gcpolicy.CollectSeldom()
	exit := m.Run()
	stopChromium()
	if err := goleak.Find(); err != nil && exit == 0 {
		fmt.Fprintln(os.Stderr, err)
		exit = 1
	}
	os.Exit(exit)
}
