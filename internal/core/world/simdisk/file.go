package simdisk

// The unsynced content of files, and its loss.

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"
)

// file is a regular file that a process has opened for writing.
type file struct {
	name   string
	writer *Disk // whose changes are not synced; nil if there are none
	mapper *Disk // which can change it through a mapping
	// lastWrite is the open descriptor whose write is the last change, and is not synced; else 0.
	lastWrite int
	// use has how processes have opened and written it.
	use Use
	// openers has the disks of those processes' hosts.
	openers []*Disk

	// Only in an undoable run:
	handle  *os.File
	durable content
	changes []change
	spoiled bool // a failed sync has dropped changes, which reads still show
}

// snapshot takes the file's content as durable.
func (s *Storage) snapshot(f *file) {
	var err error
	f.changes, f.spoiled = nil, false
	if f.durable, err = readContent(f.handle); err != nil {
		s.giveUp(f, err)
	}
}

func (s *Storage) giveUp(f *file, cause error) {
	s.NotSimulated("power loss", fmt.Sprintf("a power loss leaves the file %s as it is: %v", f.name, cause))
	f.handle, f.durable, f.changes = nil, content{}, nil
}

// changed records a change that the disk's host has made.
func (d *Disk) changed(f *file, c change) {
	s := d.storage
	if f.writer != nil && f.writer != d {
		s.synced(f) // hosts that share a folder see each other's writes, so those were flushed
	}
	if f.writer == nil {
		s.files = append(s.files, f)
	}
	f.writer, f.lastWrite = d, 0
	if f.handle != nil {
		f.changes = append(f.changes, c)
	}
}

// synced makes a file's content durable.
func (s *Storage) synced(f *file) {
	if f.mapper != nil && f.handle != nil {
		s.snapshot(f)
	}
	f.durable.apply(f.changes)
	f.changes, f.lastWrite = nil, 0
	if f.mapper == nil && !f.spoiled {
		f.writer, s.files = nil, slices.DeleteFunc(s.files, func(other *file) bool { return other == f })
	}
}

// syncFailed drops the unsynced writes. Linux marks their pages as clean, so the next sync succeeds
// without them.
func (f *file) syncFailed() {
	size := f.durable.size
	for i, c := range f.changes {
		size = c.sizeAfter(size)
		f.changes[i] = change{offset: size}
	}
	f.spoiled, f.lastWrite = f.writer != nil, 0
}

// loseLastWrite takes it back at once, as a network file system does when it cannot flush it.
func (f *file) loseLastWrite() error {
	info, statErr := f.handle.Stat()
	before, err := readContent(f.handle)
	if err = errors.Join(err, statErr); err != nil {
		return err
	}
	f.changes = f.changes[:len(f.changes)-1]
	after := f.durable.clone()
	after.apply(f.changes)
	return errors.Join(after.store(f.handle, &before), redate(procPath(int(f.handle.Fd())), info.ModTime()))
}

// losePower rewrites the file. It returns a sentence if the content has changed.
func (f *file) losePower(c chooser) (string, error) {
	info, statErr := f.handle.Stat()
	before, err := readContent(f.handle)
	if err = errors.Join(err, statErr); err != nil {
		return "", err
	}
	if f.mapper != nil { // no system call has shown the stores through a mapping
		expected := f.durable.clone()
		expected.apply(f.changes)
		f.changes = append(f.changes, before.changesFrom(&expected)...)
	}
	after := c.survivor(&f.durable, f.changes)
	f.durable, f.changes = after, nil
	prefix := after.size <= before.size && after.changesFrom(&before) == nil
	if prefix && after.size == before.size {
		return "", nil
	}
	err = errors.Join(after.store(f.handle, &before), redate(procPath(int(f.handle.Fd())), info.ModTime()))
	if prefix {
		return fmt.Sprintf("%s keeps %d of its %d bytes", f.name, after.size, before.size), err
	}
	return fmt.Sprintf("%s loses unsynced writes, and has %d bytes", f.name, after.size), err
}

func procPath(number int) string { return "/proc/self/fd/" + strconv.Itoa(number) }

// redate takes back the real date that a file gets when the simulation itself changes it. Only the
// file's owner can, so for another user it keeps that date.
func redate(path string, to time.Time) error {
	if err := os.Chtimes(path, to, to); !errors.Is(err, os.ErrPermission) {
		return err
	}
	return nil
}

// LosePower takes back changes that the disk's host has not synced, and says which. Its process
// must be dead, and the storage Undoable.
func (d *Disk) LosePower(o Outcome) (lost []string, failed error) { return d.CutPower(o, false) }

// CutPower is LosePower, and can also tear the first write to an empty file.
func (d *Disk) CutPower(o Outcome, tearFirst bool) (lost []string, failed error) {
	s, c := d.storage, newChooser(o)
	c.tearsFirst = tearFirst
	for _, f := range s.files {
		if f.writer != d {
			continue
		}
		if f.handle != nil {
			text, err := f.losePower(c)
			if errors.Is(err, errTooLarge) {
				s.giveUp(f, err)
			} else if failed = errors.Join(failed, err); text != "" {
				lost = append(lost, text)
			}
		}
		f.writer, f.mapper, f.spoiled = nil, nil, false
	}
	s.files = slices.DeleteFunc(s.files, func(f *file) bool { return f.writer == nil })
	undone, err := d.loseNames(c)
	return append(lost, undone...), errors.Join(failed, err)
}
