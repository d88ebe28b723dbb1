//go:build amd64 || arm64

package simdisk

// Reading and closing, which can fail but are no other fault's injection point.

import (
	"os"
	"syscall"

	"github.com/fencepost-sim/fencepost/internal/core/world/syscalls"
)

// RealUnlessRandom makes a call on the machine, except a read of a random device.
func RealUnlessRandom(c *syscalls.Call) syscalls.Result {
	switch vector := c.Trap == syscall.SYS_READV || c.Trap == syscall.SYS_PREADV; {
	case !vector && c.Trap != syscall.SYS_READ && c.Trap != syscall.SYS_PREAD64, !isRandomDevice(c.Int(0)):
		return c.Real()
	case vector:
		return c.ScatterRandom(1)
	}
	return c.FillRandom(1)
}

func (p *Process) read(c *call, d *descriptor) result {
	if d == nil {
		return RealUnlessRandom(c)
	}
	if p.holdsData(c.Int(0), d) && p.host.Fails(Operation{PointRead, "read", d.name}) {
		return syscalls.Fail(syscall.EIO)
	}
	return c.Real()
}

// holdsData leaves out the machine's files. Libraries read those once and cache them, as with time
// zones, so runs would count their reads differently.
func (p *Process) holdsData(number int, d *descriptor) bool {
	if d.folder || d.stream || d.flags&syscall.O_ACCMODE == syscall.O_WRONLY {
		return false
	}
	if d.file != nil {
		return true
	}
	if d.onDisk == nil {
		real, _ := os.Readlink(procPath(number)) // the empty path is on no disk
		d.onDisk = new(p.holds(real))
	}
	return *d.onDisk
}

// close can fail only while a write may still be on its way. As on Linux, the descriptor is closed
// even then.
func (p *Process) close(c *call, d *descriptor) result {
	number := c.Int(0)
	fails := d.writable() && d.file.lastWrite == number && d.file.mapper == nil &&
		p.host.Fails(Operation{PointClose, "close", d.name})
	if fails && d.file.handle != nil && !d.file.spoiled {
		if err := d.file.loseLastWrite(); err != nil {
			p.giveUp(d.file, err)
		}
	}
	p.closed(number)
	if r := c.Real(); !fails {
		return r
	}
	return syscalls.Fail(syscall.EIO)
}
