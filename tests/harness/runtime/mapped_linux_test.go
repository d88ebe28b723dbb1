//go:build fencepost_integration

package runtime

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

// dgraph-io/ristretto takes the new size of a mapping from the second result of mremap.
func TestASystemCallHasTheSecondResultOfARealOne(t *testing.T) {
	const page, mayMove = 4096, 1
	remap := func() (second uintptr, err error) {
		address, _, errno := syscall.Syscall6(syscall.SYS_MMAP, 0, page, syscall.PROT_READ, syscall.MAP_ANON|syscall.MAP_PRIVATE, ^uintptr(0), 0)
		if errno == 0 {
			address, second, errno = syscall.Syscall6(syscall.SYS_MREMAP, address, page, 2*page, mayMove, 0, 0)
		}
		if errno == 0 {
			_, _, errno = syscall.Syscall(syscall.SYS_MUNMAP, address, 2*page, 0)
		}
		if errno != 0 {
			return 0, errno
		}
		return second, nil
	}
	want, err := remap()
	if err != nil {
		t.Fatal(err)
	}
	twins.Passes(t, oneProcess(func(ctx context.Context, p *simtest.Process, _ *simtest.Wrong) error {
		if got, err := remap(); got != want || err != nil {
			t.Errorf("got %d, %v, want %d", got, err, want)
		}
		_ = write(ctx, p) // only an injection point
		return nil
	}))
}
