package postgres

import (
	"crypto/sha256"
	_ "embed"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/fencepost-sim/fencepost/internal/backend/lockstep"
	"github.com/fencepost-sim/fencepost/internal/backend/postgres/install"
)

// installation adds what a simulated server needs to the programs.
type installation struct{ install.Programs }

// Installed returns nil if a supported PostgreSQL is installed, or else an error that says why not.
func Installed() error {
	_, err := install.Locate()
	return err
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
		return lockstep.Compile(source, output, fmt.Sprint("-DMAJOR=", i.Major))
	})
}

var cache = lockstep.Cache{Name: "postgres", Own: install.Chown}

// fingerprint identifies the programs, and the machine's C library and locales, which initdb
// imports as collations. What a machine lacks counts as empty.
func (i installation) fingerprint() string {
	hash := sha256.New()
	fmt.Fprintln(hash, i.Bin, i.Major)
	for _, program := range []string{"postgres", "initdb"} {
		if file, err := os.Open(filepath.Join(i.Bin, program)); err == nil {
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
