package dumps

import (
	"bufio"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const maxDocumentSize = 16 << 20

// prelude is mongodump's file about the whole dump. It distinguishes an empty dump from a wrong
// folder.
const prelude = "prelude.json"

// dumpFile is one collection of a dump. A view has no file at path, only metadata.
type dumpFile struct{ path, database, name string }

func list(folder string) (files []dumpFile, err error) {
	// With the separator, a folder that is a symbolic link is followed.
	root := filepath.Clean(folder) + string(filepath.Separator)
	err = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		path = dataOf(path)
		name, ok := strings.CutSuffix(strings.TrimSuffix(filepath.Base(path), gzipSuffix), dataSuffix)
		database := filepath.Base(filepath.Dir(path))
		atRoot := filepath.Dir(path) == filepath.Clean(folder) // as oplog.bson is
		if !ok || atRoot || slices.Contains(systemDatabases, database) {
			return nil
		}
		if name, err = url.PathUnescape(name); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		files = append(files, dumpFile{path, database, name})
		return nil
	})
	return files, err
}

// isOfOneDatabase reports whether collections lie in the folder itself, as in the one that
// "mongodump --db" writes for its database. Nothing in there says which database that is.
func isOfOneDatabase(folder string) bool {
	entries, _ := os.ReadDir(folder) // list has read it
	return slices.ContainsFunc(entries, func(entry fs.DirEntry) bool {
		name := strings.TrimSuffix(entry.Name(), gzipSuffix)
		return name != "oplog"+dataSuffix && (strings.HasSuffix(name, dataSuffix) || strings.HasSuffix(name, metadataSuffix))
	})
}

// dataOf maps a metadata file without a data file (a view) to the path that its data file would
// have. It returns other paths unchanged.
func dataOf(path string) string {
	base, zipped := strings.CutSuffix(path, gzipSuffix)
	base, isMetadata := strings.CutSuffix(base, metadataSuffix)
	if !isMetadata {
		return path
	}
	data := base + dataSuffix
	if zipped {
		data += gzipSuffix
	}
	if _, err := os.Stat(data); err == nil {
		return path // the walk visits the data file separately
	}
	return data
}

func metadataOf(path string) string {
	base := strings.TrimSuffix(path, gzipSuffix)
	return strings.TrimSuffix(base, dataSuffix) + metadataSuffix + path[len(base):]
}

// open reads a file, which may be compressed.
func open(path string) (io.ReadCloser, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if !strings.HasSuffix(path, gzipSuffix) {
		return buffered{bufio.NewReader(file), file}, nil
	}
	unzipped, err := gzip.NewReader(bufio.NewReader(file))
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return buffered{unzipped, file}, nil
}

type buffered struct {
	io.Reader
	io.Closer
}
