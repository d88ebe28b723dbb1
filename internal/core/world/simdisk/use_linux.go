package simdisk

// How processes treat a file, which tells an upload from a log or a database.

import (
	"io"
	"maps"
	"os"
	"slices"
	"syscall"
)

func (f *file) noteOpen(opener *Disk, flags int) {
	if !slices.Contains(f.openers, opener) {
		f.openers = append(f.openers, opener)
	}
	if flags&syscall.O_APPEND != 0 {
		f.use.IsAppended = true
	}
	if flags&(syscall.O_ACCMODE|syscall.O_TRUNC|syscall.O_EXCL) == syscall.O_RDWR {
		f.use.IsUpdatable = true
	}
}

// noteEdit records a lock, a change of the size, or a write that is out of sequence.
func (d *descriptor) noteEdit() {
	if d.file != nil && d.file.use.IsUpdatable {
		d.file.use.IsEdited = true
	}
}

// noteWrite precedes a write. A negative offset stands for the descriptor's position.
func (d *descriptor) noteWrite(number int, offset int64, size int) {
	if use := d.file.use; !use.IsUpdatable || use.IsEdited || d.flags&syscall.O_APPEND != 0 {
		return
	}
	if offset < 0 {
		offset, _ = syscall.Seek(number, 0, io.SeekCurrent) // a regular file has a position
	}
	if offset != d.written {
		d.noteEdit()
	}
	d.written += int64(size)
}

// useOf returns the fields that say how processes have opened a file.
func (s *Storage) useOf(info os.FileInfo) Listed {
	status := info.Sys().(*syscall.Stat_t)
	f := s.known[fileID{status.Dev, status.Ino}]
	if f == nil {
		return Listed{}
	}
	listed := Listed{Written: true, Use: f.use}
	for _, host := range slices.Sorted(maps.Keys(s.disks)) {
		if slices.Contains(f.openers, s.disks[host]) {
			listed.Writers = append(listed.Writers, host)
		}
	}
	for _, d := range s.descriptors {
		listed.IsOpen = listed.IsOpen || (d.file == f && d.flags&syscall.O_ACCMODE != syscall.O_RDONLY)
	}
	return listed
}
