//go:build amd64 || arm64

package simdisk

// The machine's files below a disk. A confined process reads them, and gets a copy of what it
// changes.

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// isKernels selects the folders whose files are no data, and cannot be copied.
func isKernels(seen string) bool {
	return within(seen, "/proc") || within(seen, "/sys") || within(seen, "/dev") && !within(seen, "/dev/shm")
}

// deployed is the date of a machine's file whose own lies in the simulated future, as that of any
// fresh checkout does. A program would take it for a change, and runs would differ between
// machines.
var deployed = time.Date(2025, 12, 1, 0, 0, 0, 0, time.UTC)

// isOfMachine takes a call of stat or fstat, whose path has been resolved.
func (p *Process) isOfMachine(c *call) bool {
	if c.Trap == syscall.SYS_FSTAT || c.Text(1) == "" {
		return !p.mayChange(c.Int(0))
	}
	return p.seen(c.Text(1)) == c.Text(1)
}

// locate returns the machine's path for a resolved one of a confined process.
func (p *Process) locate(seen string, write bool) (string, error) {
	own := within(seen, WorkingDirectory)
	if p.disk.root == "" && !own && !write {
		return seen, nil
	}
	real, err := p.disk.Path(seen)
	switch {
	case err != nil:
		p.host.Abort("the disk of a process cannot be created: " + err.Error())
	case own || !p.disk.showsMachine(seen):
	case !write:
		real = seen
	case isKernels(seen) && seen != "/dev":
		err = syscall.EROFS
	default:
		if p.changing != nil {
			p.changing(seen)
		}
		err = p.copyUp(seen)
	}
	return real, err
}

// hides reports whether the machine's file at a path is out of sight, whatever the disk has there.
func (d *Disk) hides(seen string) bool {
	for path := seen; path != "/"; path = filepath.Dir(path) {
		if d.removed[path] || path == WorkingDirectory {
			return true
		}
	}
	return false
}

// showsMachine reports whether a path is not on the disk, and never was.
func (d *Disk) showsMachine(seen string) bool {
	var s syscall.Stat_t
	return !d.hides(seen) && syscall.Lstat(d.root+seen, &s) != nil
}

// readLink returns the target as the kernel has it.
func (d *Disk) readLink(seen string) (target string, isLink bool) {
	var buffer [syscall.PathMax]byte
	length, err := 0, error(syscall.ENOENT)
	if d.root != "" {
		length, err = syscall.Readlink(d.root+seen, buffer[:])
	}
	if err == syscall.ENOENT && !d.hides(seen) {
		length, err = syscall.Readlink(seen, buffer[:])
	}
	if err != nil {
		return "", false
	}
	return string(buffer[:length]), true
}

// linkTarget keeps an absolute link meaningful for checks, which read the disk by its real path.
func (d *Disk) linkTarget(target string) string {
	if filepath.IsAbs(target) {
		return d.root + target
	}
	return target
}

// copyUp copies a file, a link or an empty folder of the machine to the disk, with the folders
// above.
func (p *Process) copyUp(seen string) error {
	if seen == "/" || !p.disk.showsMachine(seen) {
		return nil
	}
	if err := p.copyUp(filepath.Dir(seen)); err != nil {
		return err
	}
	info, err := os.Lstat(seen)
	if err != nil {
		return nil // the call itself will fail, or create it
	}
	real, now := p.disk.root+seen, p.host.Now()
	switch {
	case info.IsDir():
		err = errors.Join(os.Mkdir(real, 0o755), redate(real, now))
	case info.Mode()&fs.ModeSymlink != 0:
		target, _ := p.disk.readLink(seen)
		err = os.Symlink(p.disk.linkTarget(target), real)
	case !info.Mode().IsRegular() || isKernels(seen):
		return syscall.EROFS
	default:
		p.spend(info.Size())
		var data []byte
		if data, err = os.ReadFile(seen); err == nil {
			err = os.WriteFile(real, data, info.Mode().Perm())
		}
		modified := info.ModTime()
		if modified.Unix() > now.Unix() {
			modified = deployed
		}
		if err == nil {
			err = redate(real, modified)
		}
	}
	if err != nil {
		return err
	}
	return redate(filepath.Dir(real), now)
}

// machineEntries lists what a folder of the disk still shows of the machine. The root and the
// temporary folder show only the host's own.
func (p *Process) machineEntries(seen string) (paths []string) {
	if !p.confined() || seen == "/" || seen == "/tmp" || p.disk.hides(seen) {
		return nil
	}
	if info, err := os.Lstat(seen); err != nil || !info.IsDir() {
		return nil
	}
	entries, _ := os.ReadDir(seen) // what cannot be listed is not shown
	for _, entry := range entries {
		if path := filepath.Join(seen, entry.Name()); p.disk.showsMachine(path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// copyTree completes a folder of the disk that is about to be renamed.
func (p *Process) copyTree(seen string) error {
	if !p.confined() || p.disk.hides(seen) {
		return nil
	}
	if info, err := os.Lstat(p.disk.root + seen); err != nil || !info.IsDir() {
		return nil
	}
	for _, path := range p.machineEntries(seen) {
		if err := p.copyUp(path); err != nil {
			return err
		}
	}
	entries, err := os.ReadDir(p.disk.root + seen)
	for _, entry := range entries {
		if err == nil && entry.IsDir() {
			err = p.copyTree(filepath.Join(seen, entry.Name()))
		}
	}
	return err
}

// largestListed bounds what is copied to list a folder.
const largestListed = 4 << 20

// completeFolder copies the machine's files into a folder of the disk that is about to be listed.
func (p *Process) completeFolder(number int) {
	real, _ := os.Readlink(procPath(number)) // the empty path is not on the disk
	seen, budget := p.seen(real), int64(largestListed)
	if seen == real {
		return
	}
	for _, path := range p.machineEntries(seen) {
		if info, err := os.Lstat(path); err == nil {
			if budget -= info.Size(); budget < 0 || p.copyUp(path) != nil {
				p.NotSimulated("listing", "a program lists the machine's folder "+seen+" after it has written there, at "+
					p.host.CallSite()+". The listing lacks some of the machine's files")
				return
			}
		}
	}
}
