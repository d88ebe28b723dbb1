// Package simdisk is the storage of simulated processes. Files are real, so reads, mappings and
// locks are the kernel's. The package stands between a process and its system calls, and records
// what is not yet synced, so that a power loss can take it back.
//
// Like package simos it takes no lock: one goroutine of a simulation runs at a time.
package simdisk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// The injection points of storage.
const (
	PointOpen   = "file.open" // for writing; also the creation of a folder or link
	PointWrite  = "file.write"
	PointSync   = "file.sync"
	PointRename = "file.rename"
	PointRemove = "file.remove"

	// These can only fail, and a journal does not list their visits.
	PointRead  = "file.read"  // of a file that is on a disk, or is open for writing
	PointClose = "file.close" // after a write that is not synced
	PointLock  = "file.lock"  // that SQLite takes to write or to commit
)

// ExcludeReaders is the Verb of a visit to PointLock that fails while another connection reads.
const ExcludeReaders = "exclude readers"

// WorkingDirectory is where a confined process starts.
const WorkingDirectory = "/disk"

// DefaultLimit is how many bytes a run may write.
const DefaultLimit = 256 << 20

// Storage is all disks of one run.
type Storage struct {
	// Undoable keeps the data that a power loss needs. Other runs save that cost.
	Undoable bool
	// Limit is how many bytes the run may write.
	Limit int64
	// NotSimulated reports a limit of the simulation. One text is shown for each key.
	NotSimulated func(key, text string)

	disks   map[string]*Disk
	written int64
	folders []string     // temporary ones, in which processes that are not confined have written
	names   []nameChange // not yet durable, oldest first
	files   []*file      // that were changed, oldest first
	kernelState
}

// Disk is the storage of one host. It outlives the host's processes.
type Disk struct {
	Damaged bool // see Damage

	storage   *Storage
	root      string          // empty until it is used
	removed   map[string]bool // paths that no longer lead to the machine's files
	fullUntil time.Time
	filling   bool // the next write that needs space gets half of it

	changedPaths map[string]bool // of the machine, by processes that are not confined
}

// Disk returns the disk of a host.
func (s *Storage) Disk(host string) *Disk {
	if s.disks == nil {
		s.disks = map[string]*Disk{}
	}
	if s.disks[host] == nil {
		s.disks[host] = &Disk{storage: s}
	}
	return s.disks[host]
}

// Path returns where a file of the disk is on the machine. name is as a confined process gives it.
func (d *Disk) Path(name string) (string, error) {
	if d.root == "" {
		if err := d.create(); err != nil {
			return "", err
		}
	}
	if name = filepath.ToSlash(name); name == "" || name[0] != '/' {
		name = WorkingDirectory + "/" + name
	}
	return filepath.Join(d.root, filepath.Clean(name)), nil
}

// Move takes what was written below one folder to another, as a volume is mounted elsewhere. No
// process of the host may be alive.
func (d *Disk) Move(from, to string) error {
	if _, err := os.Lstat(d.root + from); d.root == "" || err != nil {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(d.root+to), 0o755); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(d.root+to), os.Rename(d.root+from, d.root+to))
}

// A disk's folder has a unique prefix. On a process's goroutine os.MkdirTemp uses that process's
// seeded random numbers, so a retry after a collision with a parallel run would shift them.
var (
	folderPrefix = fmt.Sprintf("fencepost-disk-%d-%x-", os.Getpid(), time.Now().UnixNano())
	lastFolder   atomic.Int64
)

func (d *Disk) create() (err error) {
	root, err := os.MkdirTemp("", fmt.Sprint(folderPrefix, lastFolder.Add(1), "-"))
	if err == nil {
		root, err = filepath.EvalSymlinks(root)
	}
	if err != nil {
		return err
	}
	d.root, d.removed = root, map[string]bool{}
	for _, folder := range []string{WorkingDirectory, "/tmp"} {
		err = errors.Join(err, os.Mkdir(root+folder, 0o755), redate(root+folder, time.Now()))
	}
	return errors.Join(err, redate(root, time.Now()))
}

// holds reports whether a path of the machine is on one of the disks.
func (s *Storage) holds(real string) bool {
	for _, d := range s.disks {
		if d.root != "" && within(real, d.root) {
			return true
		}
	}
	return false
}

// Fill makes every operation that needs space fail, until the time.
func (d *Disk) Fill(until time.Time) { d.fullUntil, d.filling = until, true }

// unsynced counts the files and names that a power loss of the disk's host could change.
func (d *Disk) unsynced() (count int) {
	for _, f := range d.storage.files {
		if f.writer == d {
			count++
		}
	}
	for _, change := range d.storage.names {
		if change.writer == d {
			count++
		}
	}
	return count
}

// wroteIn notes a folder if it is a temporary one.
func (s *Storage) wroteIn(folder string) {
	if temporary := os.TempDir(); folder != temporary && within(folder, temporary) && !slices.Contains(s.folders, folder) {
		s.folders = append(s.folders, folder)
	}
}

// WithoutFolders takes temporary folders out of a text, such as an error that goes to the journal.
func (s *Storage) WithoutFolders(text string) string {
	for _, folder := range s.folders {
		text = strings.ReplaceAll(text, folder, "…")
	}
	return text
}

// Close releases what the run still holds, and deletes its disks.
func (s *Storage) Close() (err error) {
	s.release()
	for _, d := range s.disks {
		if d.root != "" && os.RemoveAll(d.root) != nil {
			// A program may have made a folder read-only. RemoveAll reports what still fails.
			_ = filepath.WalkDir(d.root, func(path string, entry fs.DirEntry, _ error) error {
				if entry != nil && entry.IsDir() {
					_ = os.Chmod(path, 0o700)
				}
				return nil
			})
			err = errors.Join(err, os.RemoveAll(d.root))
		}
	}
	return err
}

// Operation is a visit to an injection point of storage.
type Operation struct {
	Point, Verb string
	// Detail names the file. It may differ between runs, since a test's folders do.
	Detail string
}

// Applied is the result of an Operation.
type Applied struct {
	Err      error
	Unsynced int // files and names of the host, afterwards
}

// Host is what a process's files need from its simulation.
type Host interface {
	// Visit takes an operation through its injection point. It may block, or never return. apply
	// is told whether to fail with an I/O error.
	Visit(op Operation, apply func(fail bool) Applied)
	// Fails reports whether a visit to PointRead, PointClose or PointLock fails. It does not block.
	Fails(op Operation) bool
	// AwaitUnlock blocks until a lock may have been released.
	AwaitUnlock()
	// Unlocked follows every change of a lock, since any may release or downgrade one.
	Unlocked()
	// Now is the host's wall clock. TrueNow is that of the simulation.
	Now() time.Time
	TrueNow() time.Time
	// CallSite returns the calling line of the user's code, or "" if none is involved.
	CallSite() string
	// PID is the simulated one.
	PID() int
	// Capture is asked before a write to standard output or error. It reports whether it took it.
	Capture(text string) bool
	// Refuse reports a call that fails only because it is not simulated.
	Refuse(key, what string)
	// ReadsMachine notes a source of values that may differ between runs.
	ReadsMachine(source string)
	// Abort ends the run with an error that is no finding. It does not return.
	Abort(problem string)
}
