package simtest

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Disk is the storage of one process's host. When a run starts it is empty, or as Options.Prepare
// has left it. It outlives crashes, and is deleted when the run ends.
//
// A file's name is the one that a program of [World.Exec] uses: relative to its working directory,
// or absolute. A process of [World.Go] reaches the same file under [Disk.Path].
//
// Files are dated by the simulated clock, and holes cost no memory. flock and fcntl locks exclude
// other processes, until their holder ends. A memory mapping lasts until the run ends, and the
// result names any that has to outlive it. Of the devices, a program can open null, zero, full,
// random and urandom, and /dev/stdout and /dev/stderr lead to the timeline.
//
// The search tries power-loss wherever something is unsynced, also after a successful exit.
// read-error spares read-only files outside the disks. Storage engines often panic on purpose when
// a write fails, so after an injected disk error only a runtime error, such as a nil dereference,
// counts as a panic.
//
// A new or renamed file keeps its name once its folder is synced. As on ext4 and XFS, though not by
// POSIX, fsync on the file is enough too, and fdatasync on a new one. A short, unaligned append can
// be torn at any byte, since a test's small log would otherwise never reach a sector boundary.
//
// In the plan of a power loss, count=0 loses everything unsynced, 1 keeps names and truncations,
// and 2 tears each file's last write. Higher numbers select random outcomes. A power loss skips a
// file with over 128 MiB of data, and says so.
type Disk struct {
	world *World
	host  string
}

// Disk returns the disk of a process. Seed it while the world is built, and read it in checks.
func (w *World) Disk(process string) Disk {
	if !slices.Contains(w.diskHosts, process) {
		w.diskHosts = append(w.diskHosts, process)
	}
	return Disk{w, process}
}

// LimitWrites sets how many bytes the processes of a run may write to files. The default is 256
// MiB. A run that writes more ends the test with an error.
func (w *World) LimitWrites(bytes int64) {
	if bytes <= 0 {
		w.refuse(fmt.Errorf("World.LimitWrites(%d): the number of bytes must be positive", bytes))
	}
	w.storage.Limit = bytes
}

// TearFirstWrites makes the search also try [faults.TornFirstWrite]: a power loss that leaves only
// a part of the first write to an empty file. That can happen, but it is off by default because
// databases such as bbolt cannot open such a file.
func (w *World) TearFirstWrites() { w.optIns = append(w.optIns, faults.TornFirstWrite) }

// DamageFiles makes the search also try [faults.FlipBit] and [faults.TruncateFile], at the
// processes of [World.MayLose] and at no more of them than it allows. Such a process may refuse to
// start, but the system must lose no data, and serve none that is wrong.
func (w *World) DamageFiles() { w.optIns = append(w.optIns, faults.FlipBit, faults.TruncateFile) }

func losesWrites(f faults.Fault) bool {
	return f.Kind == faults.PowerLoss || f.Kind == faults.TornFirstWrite || f.Kind == faults.CloseError
}

// Path returns where a file of the disk is on the real machine.
func (d Disk) Path(name string) (path string) {
	d.asTest("Path", name, func() (err error) {
		path, err = d.world.storage.Disk(d.host).Path(name)
		return err
	})
	return path
}

// ReadFile returns the content of a file, synced or not.
func (d Disk) ReadFile(name string) ([]byte, error) {
	content, err := os.ReadFile(d.Path(name))
	if failed, is := errors.AsType[*fs.PathError](err); is {
		failed.Path = name // the real path differs in each run
	}
	return content, err
}

// WriteFile puts a durable file on the disk, with the folders above it.
func (d Disk) WriteFile(name string, content []byte) {
	path := d.Path(name)
	d.asTest("WriteFile", name, func() error { return seedFile(path, content) })
}

// CopyFS puts all files of a tree into a folder of the disk:
//
//	w.Disk("api").CopyFS("migrations", os.DirFS("../../migrations"))
func (d Disk) CopyFS(folder string, tree fs.FS) {
	root := d.Path(folder)
	d.asTest("CopyFS", folder, func() error {
		return fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
			path := filepath.Join(root, filepath.FromSlash(name))
			if err != nil {
				return err
			} else if entry.IsDir() {
				return seedFolder(path)
			}
			content, err := fs.ReadFile(tree, name)
			if err != nil {
				return err
			}
			return seedFile(path, content)
		})
	})
}

func seedFile(path string, content []byte) error {
	if err := seedFolder(filepath.Dir(path)); err != nil {
		return err
	}
	return cmp.Or(os.WriteFile(path, content, 0o644), dateSeeded(path))
}

func seedFolder(path string) error {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return nil
	}
	return cmp.Or(seedFolder(filepath.Dir(path)), os.Mkdir(path, 0o755), dateSeeded(path))
}

// dateSeeded dates a new file and its folder by the simulated clock.
func dateSeeded(path string) error {
	now := time.Now()
	return cmp.Or(os.Chtimes(path, now, now), os.Chtimes(filepath.Dir(path), now, now))
}

// asTest runs an operation where no fault reaches it. Its failure is the test's, not a finding.
func (d Disk) asTest(method, name string, operation func() error) {
	var err error
	if run := func() { err = operation() }; simos.Current() != nil {
		simos.Detached(run)
	} else {
		run()
	}
	if err != nil {
		d.world.refuse(fmt.Errorf("World.Disk(%q).%s(%q): %w", d.host, method, name, err))
	}
}

func storageOf(kernel *simos.Kernel) *simdisk.Storage {
	if kernel == nil {
		return &simdisk.Storage{}
	}
	return kernel.Storage()
}

// checkDiskHosts catches a misspelled name, whose disk would stay empty.
func (w *World) checkDiskHosts() error {
	for _, host := range w.diskHosts {
		if names := w.core.Journal().Processes; !slices.Contains(names, host) {
			return fmt.Errorf("%w: World.Disk(%q) names no process; the world has %q", ErrInvalid, host, names)
		}
	}
	return nil
}
