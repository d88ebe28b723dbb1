// Package install finds the programs of PostgreSQL, and runs them as a user whom they accept.
package install

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

var errUnavailable = errors.New("PostgreSQL is not available")

// Programs is a folder with the programs of PostgreSQL.
type Programs struct {
	Bin     string
	Major   int
	Version string // such as 15.4
}

// The major versions whose exported symbols and timeout IDs the preloaded library relies on.
// PostgreSQL 19 is untested: check those against it before raising the maximum.
const minMajor, maxMajor = 14, 18

var defaultBinDirs = []string{
	"/usr/lib/postgresql/*/bin", "/usr/pgsql-*/bin", "/usr/lib/postgresql*/bin", "/usr/libexec/postgresql*",
	"/usr/local/pgsql/bin",
}

// Locate finds a supported PostgreSQL, or says how to install one.
func Locate() (Programs, error) {
	if runtime.GOOS != "linux" {
		return Programs{}, fmt.Errorf("%w on %s: run the test on Linux, or in a Linux container",
			errUnavailable, runtime.GOOS)
	}
	folders, where := filepath.SplitList(os.Getenv("PATH")), "PATH or the usual places"
	for _, pattern := range defaultBinDirs {
		matches, _ := filepath.Glob(pattern) // the patterns are valid
		slices.Reverse(matches)
		folders = append(folders, matches...)
	}
	folders = slices.DeleteFunc(folders, func(folder string) bool { return !filepath.IsAbs(folder) })
	if given := os.Getenv("FENCEPOST_POSTGRES_BIN"); given != "" {
		absolute, _ := filepath.Abs(given)
		folders, where = []string{absolute}, given
	}
	for _, folder := range folders {
		program, err := filepath.EvalSymlinks(folder + "/postgres")
		if err != nil {
			continue
		}
		found := Programs{Bin: filepath.Dir(program)}
		version, _ := exec.Command(program, "--version").Output()
		_, _ = fmt.Sscanf(string(version), "postgres (PostgreSQL) %s", &found.Version)
		_, _ = fmt.Sscanf(found.Version, "%d", &found.Major) // else 0
		if found.Major >= minMajor && found.Major <= maxMajor {
			return found, nil
		}
	}
	return Programs{}, fmt.Errorf("%w: no postgres %d to %d in %s: install it (apt-get install postgresql), "+
		"or set FENCEPOST_POSTGRES_BIN to the folder of postgres and initdb", errUnavailable, minMajor, maxMajor, where)
}

// Command does not inherit the test's environment: PGDATA, PGPORT and the locale must not matter.
func (p Programs) Command(dir, program string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(p.Bin, program), args...)
	cmd.Dir, cmd.Env = dir, []string{"TZ=UTC", "LD_LIBRARY_PATH=" + os.Getenv("LD_LIBRARY_PATH")}
	unprivileged(cmd)
	return cmd
}

const nobody = 65534

// Chown makes the user that the server runs as the owner of a file or folder.
func Chown(path string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	return os.Lchown(path, nobody, nobody)
}

// Adopt reports whether the server of a data directory is ready. It then keeps that server from
// leaking its shared memory if it is killed.
func Adopt(data string) (isReady bool, err error) {
	const segmentLine, statusLine = 6, 7
	content, _ := os.ReadFile(filepath.Join(data, "postmaster.pid")) // it may not exist yet
	lines := strings.Split(string(content), "\n")
	if len(lines) <= statusLine || strings.TrimSpace(lines[statusLine]) != "ready" {
		return false, nil
	}
	var key uint64
	var segment int
	if _, err = fmt.Sscan(lines[segmentLine], &key, &segment); err == nil {
		err = freeOnExit(segment)
	}
	return err == nil, err
}
