package lockstep

// The user's cache of what depends only on the installation: the preloaded library, and an empty
// data directory. Every test needs both, as does every replay in a fresh process.

import (
	"archive/zip"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Cache is the part of one kind of server.
type Cache struct {
	Name string
	// Own, unless nil, gives an unpacked file to the user that the server runs as.
	Own func(path string) error
}

// Fill fills an empty folder with what create has put there for the same key. If the entry is
// missing or damaged, or the cache is unusable, it calls create.
func (c Cache) Fill(dir string, key []string, create func() error) error {
	root, err := os.UserCacheDir()
	if err != nil {
		return create()
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", key))
	entry := filepath.Join(root, "fencepost", c.Name, fmt.Sprintf("%x", sum[:16]))
	if file, err := os.Open(entry); err == nil {
		defer file.Close()
		if archive, err := readEntry(file); err == nil {
			return c.unpack(archive, dir)
		}
	}
	if err := create(); err != nil {
		return err
	}
	_ = writeEntry(entry, dir) // without it, the next start is merely slow too
	return nil
}

// readEntry reads a checksum and an archive. The archive's own checksums do not cover its names. It
// stays on disk, since the collector would let the heap grow to a multiple of its size.
func readEntry(entry *os.File) (*zip.Reader, error) {
	var want uint32
	if err := binary.Read(entry, binary.BigEndian, &want); err != nil {
		return nil, err
	}
	hash := crc32.NewIEEE()
	size, err := io.Copy(hash, entry)
	if err != nil || hash.Sum32() != want {
		return nil, cmp.Or(err, zip.ErrChecksum)
	}
	return zip.NewReader(io.NewSectionReader(entry, crc32.Size, size), size)
}

func checksum(data []byte) []byte {
	return binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(data))
}

// writeEntry is atomic, since tests start in parallel.
func writeEntry(entry, dir string) error {
	if err := os.MkdirAll(filepath.Dir(entry), 0o700); err != nil {
		return err
	}
	archive, err := pack(dir)
	if err != nil {
		return err
	}
	file, err := os.CreateTemp(filepath.Dir(entry), "unfinished-")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	_, err = file.Write(append(checksum(archive), archive...))
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	return os.Rename(file.Name(), entry)
}

// pack does not compress, so that unpacking costs no more than a copy.
func pack(dir string) ([]byte, error) {
	files, err := ListFiles(dir)
	if err != nil {
		return nil, err
	}
	delete(files, "")
	var buffer bytes.Buffer
	archive := zip.NewWriter(&buffer)
	for _, name := range slices.Sorted(maps.Keys(files)) { // a folder precedes its files
		header := &zip.FileHeader{Name: strings.TrimPrefix(filepath.ToSlash(name), "/")}
		header.SetMode(files[name].Mode())
		member, err := archive.CreateHeader(header)
		if err != nil {
			return nil, err
		}
		if files[name].IsDir() {
			continue
		}
		content, err := os.ReadFile(dir + name)
		if err != nil {
			return nil, err
		}
		_, _ = member.Write(content) // a buffer does not fail
	}
	err = archive.Close()
	return buffer.Bytes(), err
}

func (c Cache) unpack(archive *zip.Reader, dir string) error {
	for _, member := range archive.File {
		path := filepath.Join(dir, member.Name)
		err := extract(member, path)
		if err == nil && c.Own != nil {
			err = c.Own(path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func extract(member *zip.File, path string) error {
	if member.Mode().IsDir() {
		return os.Mkdir(path, member.Mode())
	}
	content, err := member.OpenRaw()
	if err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, member.Mode())
	if err != nil {
		return err
	}
	_, err = file.ReadFrom(content)
	return errors.Join(err, file.Close())
}

// ListFiles returns the files and folders below dir, by relative path.
func ListFiles(dir string) (map[string]fs.FileInfo, error) {
	files := map[string]fs.FileInfo{}
	return files, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil {
			files[strings.TrimPrefix(path, dir)], err = entry.Info()
		}
		return err
	})
}
