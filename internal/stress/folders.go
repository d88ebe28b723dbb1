package stress

// Which writes of a test would have an effect on the machine, if it were repeated for real.

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// folders are those in which a test may write.
type folders struct {
	module string
	// temporary has the folders in which only new entries are the test's own.
	temporary []string
}

// foldersOf takes the folder of the test's package, and its TMPDIR or "".
func foldersOf(pkg, tempDir string) folders {
	f := folders{module: resolved(pkg), temporary: []string{"/tmp", resolved(os.TempDir()), resolved(tempDir)}}
	for folder := f.module; folder != filepath.Dir(folder); folder = filepath.Dir(folder) {
		if _, err := os.Stat(filepath.Join(folder, "go.mod")); err == nil {
			f.module = folder
			break
		}
	}
	return f
}

func resolved(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	return path
}

// isOutside takes a path without links. It is called for a system call, and so sees the real files.
func (f folders) isOutside(path string) bool {
	if strings.HasPrefix(path+"/", f.module+"/") {
		return false
	}
	for ; path != "/" && !slices.Contains(f.temporary, path); path = filepath.Dir(path) {
		if _, err := os.Lstat(path); err == nil {
			return true
		}
	}
	return path == "/"
}
