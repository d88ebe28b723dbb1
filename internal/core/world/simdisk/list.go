package simdisk

// The files that a run has at one moment, for comparing it with other runs.

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Listed is a regular file.
type Listed struct {
	Host string
	// Name is as a confined process gives it. For a file outside the disks it is the base name.
	Name string
	// Path is where the file is on the machine.
	Path string
	// OnDisk is false for a file of the machine, which all runs share.
	OnDisk bool
	// Written says that a process of this run has opened the file for writing.
	Written bool
	// Writers has the hosts of those processes.
	Writers []string
	// IsOpen says that one still has it open for writing.
	IsOpen bool
	Use
}

// Use is how the processes of a run have treated a file.
type Use struct {
	// IsAppended says that one has opened it like a log, and IsUpdatable like a database: to read
	// and write it without truncating it.
	IsAppended, IsUpdatable bool
	// IsEdited says that one has locked or resized an updatable file, or has written it otherwise
	// than in sequence from its start.
	IsEdited bool
}

// List returns the files on all disks, and those that processes have written elsewhere. It skips
// what it cannot read.
func (s *Storage) List() (all []Listed) {
	for _, host := range slices.Sorted(maps.Keys(s.disks)) {
		d := s.disks[host]
		for _, path := range slices.Sorted(maps.Keys(d.changedPaths)) {
			info, err := os.Lstat(path)
			if err == nil && info.Mode().IsRegular() && !s.holds(path) && s.useOf(info).Written {
				all = append(all, Listed{Host: host, Name: filepath.Base(path), Path: path, Written: true})
			}
		}
		if d.root == "" {
			continue
		}
		_ = filepath.WalkDir(d.root, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || !entry.Type().IsRegular() {
				return nil
			}
			if info, err := entry.Info(); err == nil {
				name := strings.TrimPrefix(filepath.ToSlash(path[len(d.root):]), WorkingDirectory+"/")
				listed := s.useOf(info)
				listed.Host = host
				listed.Name = name
				listed.Path = path
				listed.OnDisk = true
				all = append(all, listed)
			}
			return nil
		})
	}
	return all
}

// changesPath notes a path that a process which is not confined may change.
func (d *Disk) changesPath(path string) {
	if d.changedPaths == nil {
		d.changedPaths = map[string]bool{}
	}
	d.changedPaths[path] = true
}
