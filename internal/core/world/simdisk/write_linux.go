//go:build amd64 || arm64

package simdisk

// Writes and syncs.

import (
	"fmt"
	"io"
	"os"
	"slices"
	"syscall"
	"unsafe"

	"github.com/fencepost-sim/fencepost/internal/core/world/syscalls"
)

func status(number int) (s syscall.Stat_t) {
	_ = syscall.Fstat(number, &s) // a closed descriptor has no type and no size
	return s
}

// visit takes an operation through its injection point. An I/O error prevents it.
func (p *Process) visit(point, verb, detail string, apply func() result) result {
	return p.visitOrFail(Operation{point, verb, detail}, func(fail bool) result {
		if fail {
			return syscalls.Fail(syscall.EIO)
		}
		return apply()
	})
}

func (p *Process) visitOrFail(op Operation, apply func(fail bool) result) (r result) {
	p.host.Visit(op, func(fail bool) (applied Applied) {
		if r = apply(fail); !r.OK() {
			applied.Err = r.Errno
		}
		applied.Unsynced = p.disk.unsynced()
		return applied
	})
	return r
}

func (p *Process) full() bool {
	return !p.disk.fullUntil.IsZero() && p.host.TrueNow().Before(p.disk.fullUntil)
}

func (p *Process) spend(bytes int64) {
	if p.written += bytes; p.written > p.Limit {
		p.host.Abort(fmt.Sprintf("the run writes more than %d bytes to files, the last at %s; "+
			"write less, or raise the limit with World.LimitWrites", p.Limit, p.host.CallSite()))
	}
}

// track returns the record of an open regular file.
func (s *Storage) track(number int, id fileID, name string) *file {
	if f := s.known[id]; f != nil {
		return f
	}
	if s.known == nil {
		s.known = map[fileID]*file{}
	}
	f := &file{name: name}
	if s.known[id] = f; s.Undoable {
		handle, err := os.OpenFile(procPath(number), os.O_RDWR, 0)
		if err != nil {
			s.giveUp(f, err)
			return f
		}
		f.handle, s.handles = handle, append(s.handles, handle)
		s.snapshot(f)
	}
	return f
}

// modified records a change, and dates the file by the simulated clock.
func (p *Process) modified(number int, f *file, c change) {
	p.disk.changed(f, c)
	p.touch(number)
}

func (p *Process) touch(number int) {
	now := syscall.NsecToTimespec(p.host.Now().UnixNano())
	times := [2]syscall.Timespec{now, now}
	// It fails only for a file of another user, which then keeps the real time.
	_, _, _ = syscall.Syscall6(syscall.SYS_UTIMENSAT, uintptr(number), 0, uintptr(unsafe.Pointer(&times)), 0, 0, 0)
}

func (d *descriptor) writable() bool {
	return d != nil && d.file != nil && d.flags&syscall.O_ACCMODE != syscall.O_RDONLY
}

// written copies the data of a call that writes.
func written(c *call) []byte {
	if c.Trap == syscall.SYS_WRITE || c.Trap == syscall.SYS_PWRITE64 {
		return c.Bytes(1, int(c.Args[2]))
	}
	return c.Gather(1)
}

func (p *Process) write(c *call, d *descriptor) result {
	number := c.Int(0)
	if !d.writable() {
		p.wroteForeign(number)
		return c.Real()
	}
	data := written(c)
	if len(data) == 0 {
		return result{}
	}
	offset := int64(-1)
	if c.Trap != syscall.SYS_WRITE && c.Trap != syscall.SYS_WRITEV {
		offset = int64(c.Args[3])
	}
	p.spend(int64(len(data)))
	return p.visit(PointWrite, "write", fmt.Sprintf("%d bytes to %s", len(data), d.name), func() result {
		return p.writeAt(number, d, data, offset)
	})
}

// writeAt writes at the descriptor's position if offset is negative.
func (p *Process) writeAt(number int, d *descriptor, data []byte, offset int64) result {
	start, full := offset, p.full()
	switch {
	case !full && !p.Undoable: // nobody asks where it was
	case d.flags&syscall.O_APPEND != 0:
		start = status(number).Size
	case offset < 0:
		start, _ = syscall.Seek(number, 0, io.SeekCurrent) // a regular file has a position
	}
	if full && start+int64(len(data)) > status(number).Size {
		if !p.disk.filling || len(data) < 2 || start == 0 { // see tear
			return syscalls.Fail(syscall.ENOSPC)
		}
		p.disk.filling, data = false, data[:len(data)/2]
	}
	d.noteWrite(number, offset, len(data))
	var r result
	if offset < 0 {
		r = syscalls.Of(syscall.Write(number, data))
	} else {
		r = syscalls.Of(syscall.Pwrite(number, data, offset))
	}
	if r.OK() {
		p.modified(number, d.file, change{start, data[:r.Value]})
		if d.file.lastWrite = number; d.flags&syscall.O_DSYNC != 0 {
			p.syncFile(d.file)
		}
	}
	return r
}

// wroteForeign reports a write to a file that the test has opened.
func (p *Process) wroteForeign(number int) {
	if number <= syscall.Stderr || p.descriptors[number] != nil || slices.Contains(p.foreign, number) {
		return
	}
	p.foreign = append(p.foreign, number)
	if site := p.host.CallSite(); site != "" && status(number).Mode&syscall.S_IFMT == syscall.S_IFREG {
		p.NotSimulated("foreign file", "a process writes to a file that no process has opened, at "+site+
			". No fault is injected there: open the file in the process")
	}
}

// resize is ftruncate or fallocate.
func (p *Process) resize(c *call, d *descriptor) result {
	if !d.writable() {
		p.wroteForeign(c.Int(0))
		return c.Real()
	}
	d.noteEdit()
	number, verb, size := c.Int(0), "truncate", int64(c.Args[1])
	if c.Trap == syscall.SYS_FALLOCATE {
		const keepSize = 1 // FALLOC_FL_KEEP_SIZE
		if c.Int(1)&^keepSize != 0 {
			p.host.Refuse("fallocate", "a process punches a hole into a file, or moves a range of it")
			return syscalls.Fail(syscall.EOPNOTSUPP) // as a file system without holes
		}
		if verb, size = "allocate", status(number).Size; c.Int(1) == 0 {
			size = max(size, int64(c.Args[2]+c.Args[3]))
		}
	}
	return p.visit(PointWrite, verb, fmt.Sprintf("%s to %d bytes", d.name, size), func() result {
		if c.Trap == syscall.SYS_FALLOCATE && p.full() {
			return syscalls.Fail(syscall.ENOSPC)
		}
		r := syscalls.Of(0, syscall.Ftruncate(number, size)) // real blocks would only cost time
		if r.OK() {
			p.modified(number, d.file, change{offset: size})
		}
		return r
	})
}

// sync never reaches the real disk: only a simulated power loss can follow.
func (p *Process) sync(c *call, d *descriptor) result {
	if d == nil {
		return c.Real()
	}
	syncRename := func() {
		if c.Trap == syscall.SYS_FSYNC && len(p.names) > 0 {
			if path, err := os.Readlink(procPath(c.Int(0))); err == nil {
				p.syncRename(path)
			}
		}
	}
	if !d.folder {
		if d.file == nil {
			d.file = p.known[d.id]
		}
		return p.syncThrough(d.file, d.name, syncRename)
	}
	return p.visit(PointSync, "sync", "the folder "+d.name, func() result {
		path, err := os.Readlink(procPath(c.Int(0)))
		if err == nil {
			p.syncFolder(path)
			syncRename()
		}
		return syscalls.Of(0, err)
	})
}

// syncThrough syncs a file through the injection point. f is nil if no process has changed it.
// also runs if the sync succeeds.
func (p *Process) syncThrough(f *file, name string, also func()) result {
	return p.visitOrFail(Operation{PointSync, "sync", name}, func(fail bool) result {
		if fail {
			if f != nil {
				f.syncFailed()
			}
			return syscalls.Fail(syscall.EIO)
		}
		if f != nil {
			p.syncFile(f)
		}
		also()
		return result{}
	})
}

func (p *Process) msync(c *call) result {
	for _, m := range p.mappings {
		if m.shared != nil && c.Int(2)&syscall.MS_SYNC != 0 && m.address <= c.Args[0] && c.Args[0] < m.address+m.length {
			return p.syncThrough(m.shared, m.shared.name, func() {})
		}
	}
	return result{}
}

func (p *Process) syncAll() result {
	return p.visit(PointSync, "sync", "all files", func() result {
		for _, f := range slices.Clone(p.files) {
			if f.writer == p.disk {
				p.synced(f)
			}
		}
		p.commit(func(n nameChange) bool { return n.writer == p.disk })
		return result{}
	})
}
