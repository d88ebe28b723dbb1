package simdisk

// What a run has left on its disks, for other runs to start from.

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Image is the content of a disk. It is in memory, so nobody has to delete it, and it leaves out
// blocks of zeros, of which a preallocated log mostly consists. Concurrent runs may share it.
type Image struct {
	entries []imageEntry // a folder precedes what is in it
	removed map[string]bool
}

type imageEntry struct {
	name    string // as a confined process gives it
	info    fs.FileInfo
	target  string // of a symbolic link
	onDisk  bool   // the target is below the disk's root, which differs in each run
	sameAs  string // the earlier name of a hard link
	extents []extent
}

type extent struct {
	offset int64
	data   []byte
}

// Images returns those of the disks that were used, by host. They hold all data, synced or not.
func (s *Storage) Images() (map[string]*Image, error) {
	images := map[string]*Image{}
	for _, host := range slices.Sorted(maps.Keys(s.disks)) {
		if d := s.disks[host]; d.root != "" {
			images[host] = &Image{removed: maps.Clone(d.removed)}
			if err := images[host].read(d.root); err != nil {
				return nil, fmt.Errorf("the disk of %s: %w", host, err)
			}
		}
	}
	return images, nil
}

func (m *Image) read(root string) error {
	bySize := map[int64][]imageEntry{} // the candidates for a hard link
	return filepath.WalkDir(root, func(path string, found fs.DirEntry, err error) error {
		e := imageEntry{name: strings.TrimPrefix(path, root)}
		if err == nil {
			e.info, err = found.Info()
		}
		switch {
		case err != nil, found.IsDir():
		case found.Type() == fs.ModeSymlink:
			e.target, err = os.Readlink(path)
			e.target, e.onDisk = strings.CutPrefix(e.target, root)
		case found.Type().IsRegular():
			alike := bySize[e.info.Size()]
			if i := slices.IndexFunc(alike, func(other imageEntry) bool { return os.SameFile(other.info, e.info) }); i >= 0 {
				e.sameAs = alike[i].name
			} else {
				bySize[e.info.Size()] = append(alike, e)
				e.extents, err = readExtents(path, e.info.Size())
			}
		default:
			err = fmt.Errorf("%s is neither a file, a folder nor a link", e.name)
		}
		m.entries = append(m.entries, e)
		return err
	})
}

func readExtents(path string, size int64) (extents []extent, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	const blockSize = 32 << 10
	block, zeros := make([]byte, blockSize), make([]byte, blockSize)
	for offset := nextData(file, 0, size); offset < size; offset = nextData(file, offset+blockSize, size) {
		n, err := file.ReadAt(block, offset)
		if err != nil && err != io.EOF {
			return nil, err
		}
		if !bytes.Equal(block[:n], zeros[:n]) {
			extents = append(extents, extent{offset, bytes.Clone(block[:n])})
		}
	}
	return extents, nil
}

// LastingFile names a file outside /tmp, or returns "" if there is none.
func (m *Image) LastingFile() string {
	for _, e := range m.entries {
		if !e.info.IsDir() && !within(filepath.ToSlash(e.name), "/tmp") {
			return e.name
		}
	}
	return ""
}

// Load puts an image on a disk that no process has used. All of it is durable.
func (d *Disk) Load(m *Image) error {
	if _, err := d.Path("/"); err != nil { // creates the disk
		return err
	}
	maps.Copy(d.removed, m.removed)
	for _, e := range m.entries {
		if err := e.create(d.root); err != nil {
			return err
		}
	}
	// Only now, since an entry changes the date of its folder, and needs the permission to.
	for _, e := range slices.Backward(m.entries) {
		if path, date := d.root+e.name, e.info.ModTime(); e.info.Mode().Type() != fs.ModeSymlink {
			if err := cmp.Or(os.Chtimes(path, date, date), os.Chmod(path, e.info.Mode())); err != nil {
				return err
			}
		}
	}
	return nil
}

func (e imageEntry) create(root string) error {
	path := root + e.name
	switch {
	case e.info.IsDir():
		return os.MkdirAll(path, 0o700)
	case e.onDisk:
		return os.Symlink(root+e.target, path)
	case e.target != "":
		return os.Symlink(e.target, path)
	case e.sameAs != "":
		return os.Link(root+e.sameAs, path)
	}
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	err = file.Truncate(e.info.Size())
	for _, x := range e.extents {
		if err == nil {
			_, err = file.WriteAt(x.data, x.offset)
		}
	}
	return errors.Join(err, file.Close())
}
