package simdisk

// Changes of folders that are not yet durable.

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// nameChange is a creation, a removal or a rename. Paths are the machine's, without symbolic links.
type nameChange struct {
	writer   *Disk
	from, to string // one is empty, except in a rename
	created  *file  // if to is a new regular file
	lost     *entry // what was removed or replaced; only in an undoable run
	text     string // for a timeline
}

// entry is enough of a removed file, folder or link to restore it.
type entry struct {
	mode     fs.FileMode
	content  *os.File
	target   string
	modified time.Time
}

func (e *entry) restore(path string) error {
	switch {
	case e.mode.IsDir():
		return cmp.Or(os.Mkdir(path, e.mode.Perm()), redate(path, e.modified))
	case e.mode&fs.ModeSymlink != 0:
		return os.Symlink(e.target, path)
	case e.content == nil: // such as a named pipe
		return nil
	}
	restored, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, e.mode.Perm())
	if err != nil {
		return err
	}
	return errors.Join(copySparse(restored, e.content), restored.Close(), redate(path, e.modified))
}

func (n nameChange) undo() (err error) {
	switch {
	case n.from == "":
		return os.RemoveAll(n.to) // a check may have put something into a new folder
	case n.to == "":
		return n.lost.restore(n.from)
	}
	if err = os.Rename(n.to, n.from); err == nil && n.lost != nil {
		err = n.lost.restore(n.to)
	}
	return err
}

func within(path, folder string) bool {
	rest, below := strings.CutPrefix(path, folder)
	return below && (rest == "" || rest[0] == '/')
}

// dependsOn reports whether the order of two changes matters.
func (n nameChange) dependsOn(earlier nameChange) bool {
	for _, a := range [...]string{n.from, n.to} {
		for _, b := range [...]string{earlier.from, earlier.to} {
			if a != "" && b != "" && (within(a, b) || within(b, a)) {
				return true
			}
		}
	}
	return false
}

// commit makes the selected changes durable, with all that they depend on.
func (s *Storage) commit(selected func(nameChange) bool) {
	var durable []nameChange
	for i, n := range slices.Backward(s.names) {
		if selected(n) || slices.ContainsFunc(durable, func(later nameChange) bool { return later.dependsOn(n) }) {
			durable, s.names[i].writer = append(durable, n), nil
		}
	}
	s.names = slices.DeleteFunc(s.names, func(n nameChange) bool { return n.writer == nil })
}

func (s *Storage) syncFolder(path string) {
	s.commit(func(n nameChange) bool { return filepath.Dir(n.from) == path || filepath.Dir(n.to) == path })
}

// syncFile also makes a new file's first name durable, as ext4, XFS and btrfs do.
func (s *Storage) syncFile(f *file) {
	s.synced(f)
	s.commit(func(n nameChange) bool { return n.created == f })
}

// syncRename makes the rename to a path durable. On ext4 and XFS a rename changes the inode that it
// moves, so an fsync of that inode commits it. An fdatasync does not.
func (s *Storage) syncRename(path string) {
	s.commit(func(n nameChange) bool { return n.from != "" && n.to == path })
}

// renamed records a change of a name by the disk's host.
func (d *Disk) renamed(n nameChange) {
	s := d.storage
	if len(s.disks) > 1 { // another host's change that this one builds on was flushed
		s.commit(func(earlier nameChange) bool { return earlier.writer != d && n.dependsOn(earlier) })
	}
	n.writer = d
	s.names = append(s.names, n)
}

func (d *Disk) loseNames(c chooser) (undone []string, failed error) {
	s := d.storage
	own := slices.DeleteFunc(slices.Clone(s.names), func(n nameChange) bool { return n.writer != d })
	s.names = slices.DeleteFunc(s.names, func(n nameChange) bool { return n.writer == d })
	for _, n := range slices.Backward(own[c.names(len(own)):]) {
		// The test itself may have removed or replaced the file since.
		if err := n.undo(); !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) {
			failed = errors.Join(failed, err)
		}
		for _, path := range [...]string{n.from, n.to} {
			if d.root != "" && within(path, d.root) {
				_ = redate(filepath.Dir(path), time.Now()) // the folder may be undone next
			}
		}
		undone = append(undone, n.text+" is undone")
	}
	slices.Reverse(undone)
	return undone, failed
}
