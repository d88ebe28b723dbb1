//go:build amd64 || arm64

package simdisk

// Where a path leads. A confined process sees its disk as the root. Its paths are resolved here,
// and the kernel gets them without a symbolic link to follow: a link could lead off the disk.

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/fencepost-sim/fencepost/internal/core/world/syscalls"
)

// place is a resolved path.
type place struct {
	real   string // on the machine
	seen   string // by the process
	name   string // for a timeline
	device bool   // writing to it changes no file
	stream bool   // it stands for standard output or error
}

// lookup says what a call does with a symbolic link at the end of its path.
type lookup int

const (
	followLink  lookup = iota
	linkItself         // unless a slash follows
	entryItself        // the call creates, renames or removes the name
)

func linkItselfIf(flag bool) lookup {
	if flag {
		return linkItself
	}
	return followLink
}

// access is what a call may do to the file at its path.
type access int

const (
	reads access = iota
	writesContent
	changes // its name, or attributes such as its mode
)

func (p *Process) confined() bool { return p.cwd != "" }

// devices are those of the machine that a confined process may open.
var devices = []string{"/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom"}

// seen returns the path under which the process knows a file of the machine.
func (p *Process) seen(real string) string {
	if root := p.disk.root; p.confined() && root != "" && within(real, root) {
		return cmp.Or(real[len(root):], "/")
	}
	return real
}

// mayChange reports whether the process may change the file behind a descriptor.
func (p *Process) mayChange(number int) bool {
	if !p.confined() {
		return !isStandard(number)
	}
	real, _ := os.Readlink(procPath(number)) // the empty path is not on the disk
	return p.seen(real) != real
}

// start returns the folder at which a name begins: the root, that of a descriptor, or the working
// directory.
func (p *Process) start(folder int, name string) (string, error) {
	switch {
	case name == "":
		return "", syscall.ENOENT
	case filepath.IsAbs(name):
		return "/", nil
	case folder != syscalls.CurrentFolder:
		real, err := os.Readlink(procPath(folder))
		if err == nil && !filepath.IsAbs(real) { // such as a pipe
			err = syscall.ENOTDIR
		}
		return p.seen(real), err
	case p.confined():
		return p.cwd, nil
	}
	return syscall.Getwd()
}

// resolve finds the path in argument i, which is relative to the descriptor in argument folder. For
// a confined process it rewrites the argument.
func (p *Process) resolve(c *call, folder, i int, how lookup, to access) (at place, err error) {
	relativeTo, given := syscalls.CurrentFolder, c.Text(i)
	if folder >= 0 {
		relativeTo = c.Int(folder)
	}
	start, err := p.start(relativeTo, given)
	if err != nil {
		return at, err
	}
	if !p.confined() {
		return p.onMachine(filepath.Join(start, given), to), nil
	}
	if at, err = p.walk(start, given, how, to); err != nil {
		return at, err
	}
	at.name = strings.TrimPrefix(filepath.Join(start, given), WorkingDirectory+"/")
	if at.device = slices.Contains(devices, at.seen) && to != changes; at.device {
		at.real = at.seen
	} else if at.real == "" {
		at.real, err = p.locate(at.seen, to != reads)
	}
	switch last := filepath.Base(given); { // the kernel has rules for these endings
	case at.seen == "/" || last == "." || last == "..":
		c.SetText(i, at.real+"/.")
	case strings.HasSuffix(given, "/"):
		c.SetText(i, at.real+"/")
	default:
		c.SetText(i, at.real)
	}
	return at, err
}

// onMachine is resolve for a process that is not confined.
func (p *Process) onMachine(path string, to access) place {
	at := place{real: path, seen: path, name: filepath.Base(path)}
	at.device = within(path, "/dev") && !within(path, "/dev/shm") || within(path, "/proc/self/fd")
	if to != reads { // the record of names must not depend on the way to a folder
		p.wroteIn(filepath.Dir(path))
		if parent, err := filepath.EvalSymlinks(filepath.Dir(path)); err == nil {
			at.real = filepath.Join(parent, at.name)
		}
		p.disk.changesPath(at.real)
	}
	return at
}

var (
	realPID = strconv.Itoa(os.Getpid())
	// ownDescriptors is where /dev/fd and /proc/self/fd lead.
	ownDescriptors = "/proc/" + realPID + "/fd"
)

// walk follows a path name by name. It goes on past a name that is missing, so that the call still
// passes its injection point before it fails. It sets real only for a file without a name.
func (p *Process) walk(start, rest string, how lookup, to access) (at place, err error) {
	const mostLinks = 40 // as in Linux
	at.seen = start
	for links := 0; rest != ""; {
		name, after, slash := strings.Cut(rest, "/")
		last := strings.Trim(after, "/") == ""
		if rest = after; at.seen == "/proc" && name == strconv.Itoa(p.host.PID()) {
			name = realPID
		}
		switch name {
		case "", ".":
			continue
		case "..":
			var s syscall.Stat_t
			real, _ := p.locate(at.seen, false) // only a write can fail
			if err := syscall.Stat(real+"/.", &s); err != nil {
				return at, err
			}
			at.seen = filepath.Dir(at.seen)
			continue
		}
		folder := at.seen
		if at.seen = filepath.Join(folder, name); last && (how == entryItself || how == linkItself && !slash) {
			break
		}
		target, isLink := p.disk.readLink(at.seen)
		switch {
		case !isLink:
			continue
		case folder == ownDescriptors && last && (name == "0" || name == "1" || name == "2"):
			return place{seen: os.DevNull, stream: name != "0"}, nil
		case within(folder, "/proc") && (strings.HasSuffix(target, " (deleted)") || strings.Contains(target, ":[")):
			if !last {
				return at, syscall.ENOENT
			} else if p.seen(target) != target {
				at.real = at.seen
			}
			return at, nil
		case to != reads && !isKernels(folder) && !within(folder, WorkingDirectory):
			if _, err := p.locate(at.seen, true); err != nil { // a check must find the file by this name
				return at, err
			}
		}
		if links++; links > mostLinks {
			return at, syscall.ELOOP
		}
		if at.seen, rest = folder, p.seen(target); slash {
			rest += "/" + after
		}
		if filepath.IsAbs(rest) {
			at.seen = "/"
		}
	}
	return at, nil
}

// missed reports a file that a confined process probably expects in its working directory.
func (p *Process) missed(at place, r result) {
	name, relative := strings.CutPrefix(at.seen, WorkingDirectory+"/")
	if r.Errno != syscall.ENOENT || !p.confined() || !relative || p.disk.removed[at.seen] {
		return
	}
	if info, err := os.Lstat(name); err == nil && info.Mode()&fs.ModeSymlink == 0 {
		p.NotSimulated("missing file", "a program looks for "+name+", which is in the test's folder but not on its disk, at "+
			p.host.CallSite()+". Its working directory starts empty: copy the file there with World.Disk")
	}
}
