package everyday

import (
	"context"
	"sync"
	"syscall"
	"testing"
	"unsafe"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

// anyproto/go-sqlite frees locked mutexes. The end of the process must not unlock what is there.
func TestALockedMutexInMappedMemoryMayBeFreed(t *testing.T) {
	twins.Passes(t, oneProcess(func(ctx context.Context, p *simtest.Process, _ *simtest.Wrong) error {
		memory, err := syscall.Mmap(-1, 0, 4096, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
		if err != nil {
			return err
		}
		(*sync.Mutex)(unsafe.Pointer(&memory[0])).Lock()
		memory[0], memory[1] = 0x80, 1 // other data, which is no state of a locked mutex
		_ = write(ctx, p)              // only an injection point
		return syscall.Munmap(memory)
	}))
}
