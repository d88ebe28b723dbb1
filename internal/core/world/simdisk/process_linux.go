//go:build amd64 || arm64

package simdisk

// The descriptors and mappings of a process, and the dispatch of its system calls.

import (
	"cmp"
	"os"
	"slices"
	"sync/atomic"
	"syscall"

	"github.com/fencepost-sim/fencepost/internal/core/world/syscalls"
)

// Supported reports whether system calls are intercepted on this platform.
const Supported = true

type (
	call   = syscalls.Call
	result = syscalls.Result
)

type fileID struct{ device, inode uint64 }

// kernelState is what a run holds of the real kernel.
type kernelState struct {
	descriptors map[int]*descriptor
	known       map[fileID]*file
	mappings    []mapping
	handles     []*os.File     // the storage's own
	writeLocks  map[fileID]int // how often SQLite has got one
}

// descriptor is a regular file or a folder that a process has opened.
type descriptor struct {
	owner   *Process
	id      fileID
	name    string
	flags   int
	folder  bool
	listed  bool
	onDisk  *bool       // nil until it is read
	stream  bool        // it is /dev/stdout or /dev/stderr
	file    *file       // nil unless it is open for writing, or was synced
	locked  bool        // with flock, or with a lock of the open file description
	written int64       // bytes, while noteWrite counts them
	abandon func() bool // of the os.File around it, if there is one
}

type mapping struct {
	address, length uintptr
	shared          *file // if stores reach the file
	// keptAt is the line that has made it, if it outlives the run: it is of a file that does too,
	// so a package variable may keep it for later runs.
	keptAt string
}

// Process is the open files of one life of a process.
type Process struct {
	*Storage
	host     Host
	disk     *Disk
	isolated bool
	cwd      string // empty unless it is confined
	umask    int
	locks    map[fileID]int    // descriptors that hold its fcntl locks
	device   uint64            // added to the device numbers that it sees
	foreign  []int             // descriptors that it has written to, and not opened
	changing func(path string) // see WatchMachine
}

// Start returns a process on the disk.
func (d *Disk) Start(host Host) *Process {
	return &Process{Storage: d.storage, host: host, disk: d, umask: machineUmask}
}

// Isolate says that the process shares no variables, so nothing can refer to its memory later.
func (p *Process) Isolate() { p.isolated = true }

// Confine makes the disk the process's root. It can still read the machine's files.
func (p *Process) Confine() { p.cwd, p.umask = WorkingDirectory, usualUmask }

// WatchMachine calls a function, unless it is nil, before a confined process first changes or
// creates a path of the machine.
func (p *Process) WatchMachine(changing func(path string)) { p.changing = changing }

// Inherit gives a subprocess the root, the working directory and the umask of its parent.
func (p *Process) Inherit(parent *Process) { p.cwd, p.umask = parent.cwd, parent.umask }

// Wrapped is told of each os.File. abandon keeps it from closing the descriptor.
func (p *Process) Wrapped(number int, abandon func() (open bool)) {
	if d := p.descriptors[number]; d != nil {
		d.abandon = abandon
	}
}

// Syscall makes a call that concerns files. It reports false for any other.
func (p *Process) Syscall(c *call) (_ result, known bool) {
	if r, known := p.onPath(c); known {
		return r, true
	}
	if r, known := p.onStandardStream(c); known {
		return r, true
	}
	d := p.descriptors[c.Int(0)]
	switch c.Trap {
	case syscall.SYS_UMASK:
		old := p.umask
		p.umask = c.Int(0) & 0o777
		return result{Value: uintptr(old)}, true
	case syscall.SYS_WRITE, syscall.SYS_PWRITE64, syscall.SYS_WRITEV, syscall.SYS_PWRITEV, syscalls.Pwritev2:
		return p.write(c, d), true
	case syscall.SYS_FTRUNCATE, syscall.SYS_FALLOCATE:
		return p.resize(c, d), true
	case syscall.SYS_FSYNC, syscall.SYS_FDATASYNC:
		return p.sync(c, d), true
	case syscall.SYS_SYNC, syscalls.Syncfs:
		return p.syncAll(), true
	case syscall.SYS_MSYNC:
		return p.msync(c), true
	case syscall.SYS_SENDFILE, syscall.SYS_SPLICE, syscalls.CopyFileRange:
		return syscalls.Fail(syscall.EINVAL), true // callers fall back to read and write
	case syscall.SYS_FLOCK:
		return p.flock(c, d), true
	case syscall.SYS_FCNTL:
		return p.fcntl(c, d), true
	case syscall.SYS_GETDENTS64:
		if d != nil && p.confined() && !d.listed {
			d.listed = true
			p.completeFolder(c.Int(0))
		}
		return c.Real(), true
	case syscall.SYS_FSTAT:
		return p.stat(c, 1), true
	case syscall.SYS_DUP, syscall.SYS_DUP3:
		return p.duplicate(c, d), true
	case syscall.SYS_CLOSE:
		return p.close(c, d), true
	case syscall.SYS_READ, syscall.SYS_PREAD64, syscall.SYS_READV, syscall.SYS_PREADV:
		return p.read(c, d), true
	case syscall.SYS_MMAP:
		return p.mmap(c), true
	case syscall.SYS_MUNMAP, syscall.SYS_MREMAP:
		p.unmapped(c.Args[0], c.Args[1])
		return c.Real(), true
	case syscall.SYS_FCHMOD, syscall.SYS_FCHOWN, syscall.SYS_FSETXATTR, syscall.SYS_FREMOVEXATTR:
		if !p.mayChange(c.Int(0)) {
			return syscalls.Fail(syscall.EROFS), true
		}
		return c.Real(), true
	}
	return result{}, false
}

func isStandard(number int) bool { return syscall.Stdin <= number && number <= syscall.Stderr }

// onStandardStream keeps a process from changing the test's standard streams.
func (p *Process) onStandardStream(c *call) (_ result, known bool) {
	number := c.Int(0)
	d := p.descriptors[number]
	if !isStandard(number) && (d == nil || !d.stream) {
		return result{}, false
	}
	switch c.Trap {
	case syscall.SYS_WRITE, syscall.SYS_WRITEV:
		data := written(c)
		return result{Value: uintptr(len(data))}, number != syscall.Stdin && p.host.Capture(string(data))
	case syscall.SYS_READ, syscall.SYS_READV: // a program has no input
		return result{}, p.confined()
	case syscall.SYS_CLOSE:
		return result{}, d == nil
	case syscall.SYS_FCNTL:
		return result{}, c.Int(1) == syscall.F_SETFL || c.Int(1) == syscall.F_SETFD
	case syscall.SYS_FTRUNCATE, syscall.SYS_FALLOCATE, syscall.SYS_FSYNC, syscall.SYS_FDATASYNC:
		return syscalls.Fail(syscall.EINVAL), true // as for a pipe
	case syscall.SYS_PWRITE64, syscall.SYS_PWRITEV, syscalls.Pwritev2, syscall.SYS_LSEEK:
		return syscalls.Fail(syscall.ESPIPE), true
	}
	return result{}, false
}

var lastDevice atomic.Uint64

// stat gives each process device numbers of its own. SQLite keeps a table of locks by device and
// inode in a package variable, which processes may share.
func (p *Process) stat(c *call, buffer int) result {
	r := c.Real()
	if r.OK() {
		if p.device == 0 {
			p.device = lastDevice.Add(1) << 32
		}
		status := c.Load[syscall.Stat_t](buffer)
		if p.confined() { // the kernel sets these by the real clock
			now := syscall.NsecToTimespec(p.host.Now().UnixNano())
			if f := p.known[fileID{status.Dev, status.Ino}]; f != nil && f.mapper != nil {
				status.Mtim = now
			}
			if status.Mtim.Sec > now.Sec && p.isOfMachine(c) {
				status.Mtim = syscall.NsecToTimespec(deployed.UnixNano())
			}
			if status.Ctim = status.Mtim; status.Atim.Sec > now.Sec {
				status.Atim = status.Mtim
			}
		}
		status.Dev += p.device
		c.Store(buffer, status)
	}
	return r
}

func (p *Process) duplicate(c *call, d *descriptor) result {
	if c.Trap == syscall.SYS_DUP3 {
		if c.Int(1) <= syscall.Stderr {
			return result{Value: c.Args[1]} // those are the test's
		}
		p.closed(c.Int(1))
	}
	r := c.Real()
	if r.OK() && d == nil && (c.Int(0) == syscall.Stdout || c.Int(0) == syscall.Stderr) {
		p.opened(r, place{stream: true}, syscall.O_WRONLY)
	} else if r.OK() && d != nil {
		twin := *d
		twin.owner, twin.abandon = p, nil
		p.descriptors[int(r.Value)] = &twin
	}
	return r
}

// closed forgets a descriptor. As POSIX demands, its owner loses all fcntl locks on the file.
func (p *Process) closed(number int) {
	d := p.descriptors[number]
	if d == nil {
		return
	}
	if d.file != nil && d.file.lastWrite == number {
		d.file.lastWrite = 0
	}
	delete(p.descriptors, number)
	holder, held := d.owner.locks[d.id]
	if held {
		delete(d.owner.locks, d.id)
		_ = syscall.Close(holder) // nothing was written through it
	}
	if held || d.locked {
		p.host.Unlocked()
	}
}

func (p *Process) mmap(c *call) result {
	c.Args[3] &^= syscall.MAP_POPULATE // only a hint, and slow for the gigabytes that databases map
	r, d := c.Real(), p.descriptors[c.Int(4)]
	if c.Int(3)&syscall.MAP_ANONYMOUS != 0 {
		d = nil
	}
	// A process that shares variables may leave memory to others.
	if !r.OK() || d == nil && (!p.isolated || c.Int(3)&syscall.MAP_FIXED != 0) {
		return r
	}
	m := mapping{address: r.Value, length: c.Args[1]}
	if !p.isolated && d.file == nil && !d.locked && p.known[d.id] == nil {
		if real, _ := os.Readlink(procPath(c.Int(4))); !p.holds(real) { // the empty path is on no disk
			m.keptAt = cmp.Or(p.host.CallSite(), "an unknown line")
		}
	}
	p.unmapped(m.address, m.length)
	if d != nil && d.file != nil && c.Int(2)&syscall.PROT_WRITE != 0 && c.Int(3)&syscall.MAP_SHARED != 0 {
		if m.shared = d.file; d.file.writer == nil {
			d.file.writer, p.files = p.disk, append(p.files, d.file)
		}
		d.file.mapper = p.disk
	}
	p.mappings = append(p.mappings, m)
	return r
}

// unmapped takes a range out of the mappings. Allocators unmap parts, to align the rest.
func (s *Storage) unmapped(address, length uintptr) {
	page := uintptr(os.Getpagesize())
	end := (address + length + page - 1) / page * page
	overlaps := func(m mapping) bool { return m.address < end && address < m.address+m.length }
	for i := slices.IndexFunc(s.mappings, overlaps); i >= 0; i = slices.IndexFunc(s.mappings, overlaps) {
		m := s.mappings[i]
		s.mappings = slices.Delete(s.mappings, i, i+1)
		if m.address < address {
			s.mappings = append(s.mappings, mapping{m.address, address - m.address, m.shared, m.keptAt})
		}
		if last := m.address + m.length; end < last {
			s.mappings = append(s.mappings, mapping{end, last - end, m.shared, m.keptAt})
		}
	}
}

// Exit closes the process's files, and releases its locks. Its mappings stay until the run ends,
// since a check may still hold bytes of them. They hold no lock.
func (p *Process) Exit() {
	if i := slices.IndexFunc(p.mappings, func(m mapping) bool { return m.keptAt != "" }); i >= 0 {
		p.NotSimulated("mapping", "a process leaves a file of the machine mapped, at "+p.mappings[i].keptAt+
			". A package variable may hold that mapping, so it outlives the run: set Options.Isolate, or put the file on World.Disk")
	}
	for number, d := range p.descriptors {
		if d.owner != p {
			continue
		}
		if d.abandon == nil || d.abandon() {
			if d.locked {
				unlock(number)
			}
			_ = syscall.Close(number) // as the kernel does for a dead process
		}
		p.closed(number)
	}
}

func (s *Storage) release() {
	for _, m := range s.mappings {
		if m.keptAt == "" {
			_, _, _ = syscall.Syscall(syscall.SYS_MUNMAP, m.address, m.length, 0) // the range is valid
		}
	}
	for _, handle := range s.handles {
		_ = handle.Close() // its files are of no more use
	}
	s.kernelState = kernelState{}
}
