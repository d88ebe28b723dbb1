//go:build fencepost_integration && unix

package confirming_test

// An ordinary PostgreSQL server. Package simpostgres would run it in virtual time.

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

// serverVariable passes a test's server to its child processes, which saves them an initdb.
const serverVariable = "FENCEPOST_CONFIRMING_SERVER"

const nobody = 65534

// postgres starts a server on a Unix socket in a new folder, and returns its connection string.
func postgres(t *testing.T) string {
	t.Helper()
	if inherited := os.Getenv(serverVariable); inherited != "" {
		return inherited
	}
	program := findPgCtl(t)
	folder, err := os.MkdirTemp("", "fencepost-pg-") // another user could not enter t.TempDir
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(folder) })
	var attributes syscall.SysProcAttr
	if os.Geteuid() == 0 { // PostgreSQL refuses to run as root
		must(t, os.Chown(folder, nobody, nobody))
		attributes.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
	}
	pgCtl := func(arguments ...string) {
		command := exec.Command(program, append(arguments, "-D", "data")...)
		command.Dir = folder
		command.SysProcAttr = &attributes
		if output, err := command.CombinedOutput(); err != nil {
			t.Fatalf("pg_ctl %s: %v\n%s", arguments[0], err, output)
		}
	}
	pgCtl("init", "-o", "-U postgres -A trust --no-sync --no-locale -E UTF8")
	pgCtl("start", "-l", "log", "-o", "-F -h '' -p 5432 -k "+folder)
	t.Cleanup(func() { pgCtl("stop", "-m", "immediate") })
	return "host=" + folder + " port=5432 user=postgres dbname=postgres"
}

// findPgCtl skips the test on a machine without PostgreSQL, except in CI.
func findPgCtl(t *testing.T) string {
	t.Helper()
	debian, _ := filepath.Glob("/usr/lib/postgresql/*/bin/pg_ctl") // the pattern is valid
	if len(debian) > 0 {
		return debian[len(debian)-1]
	}
	program, err := exec.LookPath("pg_ctl")
	if err != nil && os.Getenv("CI") != "true" {
		t.Skip("PostgreSQL is not installed: apt-get install postgresql")
	}
	must(t, err)
	return program
}
