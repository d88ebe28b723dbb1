package postgres

import (
	"crypto/sha256"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/backend/lockstep"
)

var errUnavailable = errors.New("PostgreSQL is not available")

// installation locates the PostgreSQL binaries.
type installation struct {
	bin     string
	major   int
	version string // such as 15.4
}

// The major versions whose exported symbols and timeout IDs the preloaded library relies on.
// PostgreSQL 19 is untested: check those against it before raising the maximum.
const minMajor, maxMajor = 14, 18

var defaultBinDirs = []string{
	"/usr/lib/postgresql/*/bin", "/usr/pgsql-*/bin", "/usr/lib/postgresql*/bin", "/usr/libexec/postgresql*",
	"/usr/local/pgsql/bin",
}

// Installed returns nil if a supported PostgreSQL is installed, or else an error that says why not.
func Installed() error {
	_, err := locate()
	return err
}

func locate() (installation, error) {
	if runtime.GOOS != "linux" {
		return installation{}, fmt.Errorf("%w on %s: run the test on Linux, or in a Linux container",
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
		found := installation{bin: filepath.Dir(program)}
		version, _ := exec.Command(program, "--version").Output()
		_, _ = fmt.Sscanf(string(version), "postgres (PostgreSQL) %s", &found.version)
		_, _ = fmt.Sscanf(found.version, "%d", &found.major) // else 0
		if found.major >= minMajor && found.major <= maxMajor {
			return found, nil
		}
	}
	return installation{}, fmt.Errorf("%w: no postgres %d to %d in %s: install it (apt-get install postgresql), "+
		"or set FENCEPOST_POSTGRES_BIN to the folder of postgres and initdb", errUnavailable, minMajor, maxMajor, where)
}

//go:embed preload/lockstep.c
var preloadSource string

//go:embed preload/random.c
var randomSource string

//go:embed preload/conflicts.c
var conflictsSource string

//go:embed preload/tables.c
var tablesSource string

//go:embed preload/databases.c
var databasesSource string

//go:embed preload/empty.c
var emptySource string

// compilePreload needs an empty folder for its output.
func (i installation) compilePreload(fingerprint, output string) error {
	source := preloadSource + randomSource + conflictsSource + tablesSource + emptySource + databasesSource
	return cache.Fill(filepath.Dir(output), []string{fingerprint, os.Getenv("CC"), source}, func() error {
		return lockstep.Compile(source, output, fmt.Sprint("-DMAJOR=", i.major))
	})
}

// command does not inherit the test's environment: PGDATA, PGPORT and the locale must not matter.
func (i installation) command(dir, program string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(i.bin, program), args...)
	cmd.Dir, cmd.Env = dir, []string{"TZ=UTC", "LD_LIBRARY_PATH=" + os.Getenv("LD_LIBRARY_PATH")}
	unprivileged(cmd)
	return cmd
}

const nobody = 65534

// chownToServer makes the user that the server runs as the owner of a file or folder.
func chownToServer(path string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	return os.Lchown(path, nobody, nobody)
}

var cache = lockstep.Cache{Name: "postgres", Own: chownToServer}

// fingerprint identifies the programs, and the machine's C library and locales, which initdb
// imports as collations. What a machine lacks counts as empty.
func (i installation) fingerprint() string {
	hash := sha256.New()
	fmt.Fprintln(hash, i.bin, i.major)
	for _, program := range []string{"postgres", "initdb"} {
		if file, err := os.Open(filepath.Join(i.bin, program)); err == nil {
			_, _ = io.Copy(hash, file) // an error only costs a miss
			file.Close()
		}
	}
	for _, flag := range []string{"--version", "-a"} {
		output, _ := exec.Command("locale", flag).Output()
		hash.Write(output)
	}
	return string(hash.Sum(nil))
}
