//go:build amd64 || arm64

package simdisk

// The system calls that take a path.

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/fencepost-sim/fencepost/internal/core/world/syscalls"
)

const noFolder = -1 // the call has no argument for one

func (p *Process) onPath(c *call) (_ result, known bool) {
	byFlags := func(i int) lookup { return linkItselfIf(c.Int(i)&syscalls.NoFollow != 0) }
	switch c.Trap {
	case syscall.SYS_OPENAT:
		return p.open(c), true
	case syscalls.Openat2:
		return syscalls.Fail(syscall.ENOSYS), true // callers fall back to openat
	case syscall.SYS_TRUNCATE:
		return p.truncate(c), true
	case syscall.SYS_MKDIRAT, syscall.SYS_MKNODAT:
		return p.create(c, 0, 1), true
	case syscall.SYS_SYMLINKAT:
		return p.create(c, 1, 2), true
	case syscall.SYS_LINKAT:
		if _, err := p.resolve(c, 0, 1, linkItselfIf(c.Int(4)&syscalls.Follow == 0), changes); err != nil {
			return syscalls.Of(0, err), true
		}
		return p.create(c, 2, 3), true
	case syscall.SYS_RENAMEAT, syscalls.Renameat2:
		return p.rename(c), true
	case syscall.SYS_UNLINKAT:
		return p.remove(c), true
	case syscalls.Fstatat:
		return p.redirect(c, 0, 1, byFlags(3), reads, func() result { return p.stat(c, 2) }), true
	case syscall.SYS_FACCESSAT:
		return p.redirect(c, 0, 1, followLink, reads, c.Real), true
	case syscalls.Faccessat2:
		return p.redirect(c, 0, 1, byFlags(3), reads, c.Real), true
	case syscalls.Statx:
		return p.redirect(c, 0, 1, byFlags(2), reads, c.Real), true
	case syscall.SYS_READLINKAT:
		return p.redirect(c, 0, 1, linkItself, reads, func() result { return p.readlink(c) }), true
	case syscall.SYS_FCHMODAT, syscalls.Futimesat:
		return p.redirect(c, 0, 1, followLink, changes, c.Real), true
	case syscalls.Fchmodat2, syscall.SYS_UTIMENSAT:
		return p.redirect(c, 0, 1, byFlags(3), changes, c.Real), true
	case syscall.SYS_FCHOWNAT:
		return p.redirect(c, 0, 1, byFlags(4), changes, c.Real), true
	case syscall.SYS_STATFS:
		return p.redirect(c, noFolder, 0, followLink, reads, func() result { return p.statfs(c) }), true
	case syscall.SYS_FSTATFS:
		return p.statfs(c), true
	case syscall.SYS_GETXATTR, syscall.SYS_LISTXATTR:
		return p.redirect(c, noFolder, 0, followLink, reads, c.Real), true
	case syscall.SYS_LGETXATTR, syscall.SYS_LLISTXATTR:
		return p.redirect(c, noFolder, 0, linkItself, reads, c.Real), true
	case syscall.SYS_SETXATTR, syscall.SYS_REMOVEXATTR, syscalls.Utime, syscalls.Utimes:
		return p.redirect(c, noFolder, 0, followLink, changes, c.Real), true
	case syscall.SYS_LSETXATTR, syscall.SYS_LREMOVEXATTR:
		return p.redirect(c, noFolder, 0, linkItself, changes, c.Real), true
	case syscall.SYS_GETCWD, syscall.SYS_CHDIR, syscall.SYS_FCHDIR:
		return p.workingDirectory(c), true
	}
	return result{}, false
}

// redirect makes a call that is no injection point.
func (p *Process) redirect(c *call, folder, i int, how lookup, to access, real func() result) result {
	if !p.confined() {
		return real()
	}
	if c.Text(i) == "" { // the call is about the descriptor
		if to != reads && folder != noFolder && !p.mayChange(c.Int(folder)) {
			return syscalls.Fail(syscall.EROFS)
		}
		return real()
	}
	at, err := p.resolve(c, folder, i, how, to)
	if err != nil {
		return syscalls.Of(0, err)
	}
	r := real()
	p.missed(at, r)
	return r
}

func (p *Process) readlink(c *call) result {
	if !p.confined() || c.Text(1) == "" {
		return c.Real()
	}
	target, err := os.Readlink(c.Text(1))
	return syscalls.Of(c.Fill(2, []byte(p.seen(target))), err)
}

func (p *Process) workingDirectory(c *call) result {
	var to place
	var err error
	switch {
	case !p.confined():
		if c.Trap != syscall.SYS_GETCWD {
			p.NotSimulated("chdir", "a process changes the working directory, at "+p.host.CallSite()+
				". All processes and runs share it: run the program with World.Exec to give it its own")
		}
		return c.Real()
	case c.Trap == syscall.SYS_GETCWD && int(c.Args[1]) <= len(p.cwd):
		return syscalls.Fail(syscall.ERANGE)
	case c.Trap == syscall.SYS_GETCWD:
		return result{Value: uintptr(c.Fill(0, append([]byte(p.cwd), 0)))}
	case c.Trap == syscall.SYS_CHDIR:
		to, err = p.resolve(c, noFolder, 0, followLink, reads)
	default:
		to.real, err = os.Readlink(procPath(c.Int(0)))
		to.seen = p.seen(to.real)
	}
	if err == nil {
		if _, err = os.Stat(to.real + "/."); err == nil {
			p.cwd = to.seen
		}
	}
	return syscalls.Of(0, err)
}

func (p *Process) open(c *call) result {
	flags := c.Int(2)
	write := flags&(syscall.O_ACCMODE|syscall.O_CREAT|syscall.O_TRUNC) != 0
	if !write {
		if r, known := p.openStatistics(c.Text(1)); known {
			return r
		}
	}
	if !write && !p.confined() {
		return p.opened(c.Real(), place{name: filepath.Base(c.Text(1))}, flags)
	}
	how, to := linkItselfIf(flags&syscall.O_NOFOLLOW != 0), reads
	if flags&syscall.O_CREAT != 0 && flags&syscall.O_EXCL != 0 {
		how = entryItself
	}
	if write {
		to = writesContent
	}
	at, err := p.resolve(c, 0, 1, how, to)
	if p.confined() && !at.device && (isSpecial(at.real) || err == syscall.EROFS && isSpecial(at.seen)) {
		p.host.Refuse("device", "a program opens the device, socket or named pipe "+at.name)
		return syscalls.Fail(syscall.ENXIO)
	} else if err != nil {
		return syscalls.Of(0, err)
	}
	c.Set(3, c.Int(3)&^p.umask)
	if !write || at.device || isIrregular(at.real) {
		r := c.Real()
		p.missed(at, r)
		return p.opened(r, at, flags)
	}
	// The truncation needs the old content first, and a real sync would only cost time.
	c.Set(2, flags&^(syscall.O_TRUNC|syscall.O_SYNC|syscall.O_DIRECT))
	verb := "open"
	if flags&syscall.O_TRUNC != 0 {
		verb = "open and truncate"
	}
	return p.visit(PointOpen, verb, at.name, func() result { return p.openForWriting(c, at, flags) })
}

// isSpecial reports whether opening a path could block, or reach hardware or another program.
func isSpecial(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular() && !info.IsDir()
}

func isIrregular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular()
}

func (p *Process) openForWriting(c *call, at place, flags int) result {
	_, err := os.Lstat(at.real)
	creates := err != nil && flags&syscall.O_CREAT != 0
	if creates && p.full() {
		return syscalls.Fail(syscall.ENOSPC)
	}
	r := p.opened(c.Real(), at, flags)
	number := int(r.Value)
	d := p.descriptors[number]
	if !r.OK() || d == nil {
		return r
	}
	if creates {
		delete(p.known, d.id) // of a removed file with the same inode
	}
	d.file = p.track(number, d.id, at.name)
	d.file.noteOpen(p.disk, flags)
	if creates {
		p.touch(number)
		p.overrideUmask(at.real, c.Int(3))
		p.renamed(nameChange{to: at.real, created: d.file, text: "the creation of " + at.name})
	} else if flags&syscall.O_TRUNC != 0 && syscall.Ftruncate(number, 0) == nil {
		p.modified(number, d.file, change{})
	}
	return r
}

// opened records a new descriptor of a regular file or a folder.
func (p *Process) opened(r result, at place, flags int) result {
	if !r.OK() {
		return r
	}
	number := int(r.Value)
	delete(p.descriptors, number) // the test has closed a file of a process
	s := status(number)
	if kind := s.Mode & syscall.S_IFMT; kind == syscall.S_IFDIR || kind == syscall.S_IFREG && !at.device || at.stream {
		if p.descriptors == nil {
			p.descriptors = map[int]*descriptor{}
		}
		p.descriptors[number] = &descriptor{
			owner: p, id: fileID{s.Dev, s.Ino}, name: at.name, flags: flags, folder: kind == syscall.S_IFDIR, stream: at.stream,
		}
	}
	return r
}

func (p *Process) truncate(c *call) result {
	open := &call{}
	open.Trap = syscall.SYS_OPENAT
	open.Set(0, syscalls.CurrentFolder)
	open.SetText(1, c.Text(0))
	open.Set(2, syscall.O_WRONLY|syscall.O_CLOEXEC)
	r := p.open(open)
	if !r.OK() {
		return r
	}
	number := int(r.Value)
	c.Trap = syscall.SYS_FTRUNCATE
	c.Set(0, number)
	r = p.resize(c, p.descriptors[number])
	delete(p.descriptors, number)
	_ = syscall.Close(number) // nothing is buffered
	return r
}

// create makes a folder, a link or a special file.
func (p *Process) create(c *call, folder, i int) result {
	at, err := p.resolve(c, folder, i, entryItself, changes)
	switch kind := c.Int(2) & syscall.S_IFMT; {
	case err != nil:
		return syscalls.Of(0, err)
	case c.Trap == syscall.SYS_SYMLINKAT && p.confined():
		c.SetText(0, p.disk.linkTarget(c.Text(0)))
	case c.Trap == syscall.SYS_MKNODAT && (kind == syscall.S_IFCHR || kind == syscall.S_IFBLK):
		p.host.Refuse("device", "a process creates the device "+at.name)
		return syscalls.Fail(syscall.EPERM)
	case c.Trap == syscall.SYS_MKDIRAT, c.Trap == syscall.SYS_MKNODAT:
		c.Set(2, c.Int(2)&^p.umask)
	}
	return p.visit(PointOpen, "create", at.name, func() result {
		if _, err := os.Lstat(at.real); err != nil && p.full() {
			return syscalls.Fail(syscall.ENOSPC)
		}
		r := c.Real()
		if now := p.host.Now(); r.OK() {
			if c.Trap == syscall.SYS_MKDIRAT {
				_ = os.Chtimes(at.real, now, now) // it has just been made
				p.overrideUmask(at.real, c.Int(2))
			}
			p.renamed(nameChange{to: at.real, text: "the creation of " + at.name})
		}
		return r
	})
}

func (p *Process) rename(c *call) result {
	const noReplace = 1 // RENAME_NOREPLACE
	if c.Trap == syscalls.Renameat2 && c.Int(4)&^noReplace != 0 {
		p.host.Refuse("renameat2", "a process exchanges two names with renameat2")
		return syscalls.Fail(syscall.EINVAL) // as a file system that cannot
	}
	from, fromErr := p.resolve(c, 0, 1, entryItself, changes)
	to, toErr := p.resolve(c, 2, 3, entryItself, changes)
	if fromErr == nil && toErr == nil {
		fromErr = p.copyTree(from.seen)
	}
	if err := cmp.Or(fromErr, toErr); err != nil {
		return syscalls.Of(0, err)
	}
	return p.visit(PointRename, "rename", from.name+" to "+to.name, func() result {
		replaced, r := p.keep(to.real), c.Real()
		if !r.OK() || from.real == to.real {
			return r
		}
		var s syscall.Stat_t
		if syscall.Lstat(to.real, &s) == nil && p.known[fileID{s.Dev, s.Ino}] != nil {
			p.known[fileID{s.Dev, s.Ino}].name = to.name
		}
		p.hide(from)
		p.renamed(nameChange{from: from.real, to: to.real, lost: replaced, text: "the rename of " + from.name + " to " + to.name})
		return r
	})
}

func (p *Process) remove(c *call) result {
	at, err := p.resolve(c, 0, 1, entryItself, changes)
	if err != nil {
		return syscalls.Of(0, err)
	}
	// os.Remove tries both kinds of removal, and the one that cannot work is no injection point.
	if info, err := os.Lstat(at.real); err != nil || info.IsDir() != (c.Int(2)&syscalls.RemoveFolder != 0) {
		return c.Real()
	}
	return p.visit(PointRemove, "remove", at.name, func() result {
		if p.machineEntries(at.seen) != nil {
			return syscalls.Fail(syscall.ENOTEMPTY)
		}
		removed, r := p.keep(at.real), c.Real()
		if r.OK() {
			p.hide(at)
			p.renamed(nameChange{from: at.real, lost: cmp.Or(removed, &entry{}), text: "the removal of " + at.name})
		}
		return r
	})
}

// renamed records a change of names, and dates the folders of a disk by the simulated clock.
func (p *Process) renamed(n nameChange) {
	if p.disk.renamed(n); !p.confined() {
		return
	}
	now := p.host.Now()
	for _, path := range [...]string{n.from, n.to} {
		if path != "" {
			_ = os.Chtimes(filepath.Dir(path), now, now) // the call has just changed it
		}
	}
}

// statfs shows a confined process the same space on every machine.
func (p *Process) statfs(c *call) result {
	r := c.Real()
	if r.OK() && p.confined() {
		const size = 100 << 30
		s := c.Load[syscall.Statfs_t](1)
		s.Bsize, s.Frsize, s.Blocks, s.Bfree = 4096, 4096, size/4096, size/4096/2
		if p.full() {
			s.Bfree = 0
		}
		s.Bavail = s.Bfree
		c.Store(1, s)
	}
	return r
}

func (p *Process) hide(at place) {
	if p.confined() {
		p.disk.removed[at.seen] = true
	}
}

// keep returns what a power loss needs to bring back the file at a path. It may return nil.
func (s *Storage) keep(path string) *entry {
	if !s.Undoable {
		return nil
	}
	info, err := os.Lstat(path)
	if err != nil {
		return nil
	}
	e := &entry{mode: info.Mode(), modified: info.ModTime()}
	if e.mode&fs.ModeSymlink != 0 {
		e.target, err = os.Readlink(path)
	} else if e.mode.IsRegular() {
		if e.content, err = os.Open(path); err == nil {
			s.handles = append(s.handles, e.content)
		}
	}
	if err != nil {
		s.NotSimulated("power loss", "a power loss cannot bring back a removed file: "+err.Error())
	}
	return e
}
