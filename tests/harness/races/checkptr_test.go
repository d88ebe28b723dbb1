//go:build fencepost_integration && race && linux

package races

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"
	"unsafe"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/tests/harness/programs/testdata/plain"
)

var allocated *int32

// loadAt takes an address as a number, as code does that is translated from C.
func loadAt(address uintptr) int32 {
	var origin unsafe.Pointer
	return *(*int32)(unsafe.Pointer(uintptr(origin) + address))
}

func isolated(t *testing.T, main func()) {
	simtest.Check(t, simtest.Options{Isolate: true, Plan: "\n"}, func(w *simtest.World) {
		w.Client("app", func(context.Context, *simtest.Process) error {
			main()
			return nil
		})
	})
}

func TestCheckptrAcceptsTheCopyOfAPackageVariable(t *testing.T) {
	read := func() {
		plain.Flag++
		plain.Table[9] += 2
		if sum := loadAt(uintptr(unsafe.Pointer(&plain.Flag))) + loadAt(uintptr(unsafe.Pointer(&plain.Table[9]))); sum != 3 {
			t.Errorf("the sum is %d", sum)
		}
	}
	plain.Flag = 0
	plain.Table[9] = 0
	read() // so Go accepts it
	isolated(t, read)
}

func TestCheckptrStillRejectsAnAllocation(t *testing.T) {
	if os.Getenv("READS_ALLOCATION") != "" {
		isolated(t, func() {
			allocated = new(int32)
			loadAt(uintptr(unsafe.Pointer(allocated)))
		})
		return
	}
	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), "READS_ALLOCATION=1")
	if output, err := child.CombinedOutput(); err == nil || !strings.Contains(string(output), "points to invalid allocation") {
		t.Errorf("%v\n%s", err, output)
	}
}
