package mysql

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/backend/lockstep"
	"github.com/fencepost-sim/fencepost/internal/backend/mysql"
	"github.com/fencepost-sim/fencepost/simtest/simmysql"
)

func mustContain(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is not in: %s", part, text)
		}
	}
}

// impostor returns the folder of a mysqld that only prints a version.
func impostor(t *testing.T, version string) string {
	dir := t.TempDir()
	compile := exec.Command("cc", "-o", dir+"/mysqld", "-xc", "-")
	compile.Stdin = strings.NewReader(`int puts(const char *); int main() { puts("mysqld Ver ` + version + `"); }`)
	if err := lockstep.Run(compile); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestAStartSaysWhyItFailsAndLeavesNothing(t *testing.T) {
	fails := func(context.Context, string) error { return errors.New("no migrations") }
	for _, c := range []struct {
		name, bin, want string
		config          mysql.Config
	}{
		{name: "missing", bin: t.TempDir(), want: "apt-get install mariadb-server-core"},
		{name: "old", bin: impostor(t, "5.7.44"), want: `unsupported version "mysqld Ver 5.7.44"`},
		{name: "unknown", bin: impostor(t, "8.4.99"), want: "cannot run in lockstep: it does not export uuid_value"},
		{name: "schema", config: mysql.Config{Schema: "do 0; drop table t"}, want: "Options.Schema: statement 2: 1051 Unknown table"},
		{name: "setup", config: mysql.Config{Setup: fails}, want: "Options.Setup: no migrations"},
		{name: "sound", want: "<nil>"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.bin != "" {
				t.Setenv("FENCEPOST_MYSQL_BIN", c.bin)
				t.Setenv("XDG_CACHE_HOME", t.TempDir())
			}
			dir := must(os.MkdirTemp("", "")) // the name of t.TempDir is too long for a socket
			t.Setenv("TMPDIR", dir)
			before := usageOf(os.Getpid()).descendants
			c.config.Database = "app"
			cluster, err := mysql.NewCluster(c.config)
			if err == nil {
				err = cluster.Close()
			}
			mustContain(t, fmt.Sprint(err), c.want)
			expect(t, "processes", usageOf(os.Getpid()).descendants, before)
			expect(t, "removing the empty folder", os.Remove(dir), nil)
		})
	}
}

func TestTheResultNamesWhatDoesNotReplay(t *testing.T) {
	server := simmysql.Start(t, simmysql.Options{Schema: `create event sweep on schedule every 1 hour do do 0;
		set global wait_timeout = 60; insert into mysql.time_zone_name values ('Mars', 1)`})
	var zone string
	report := run(t, server, noFaults, func(db *simmysql.Database) {
		connect(db.DSN()).do("select /*+ MAX_EXECUTION_TIME(5000) */ 1; show processlist")
		zone = connect(db.DSN()).ask("set time_zone = 'Mars'")
	})
	mustContain(t, fmt.Sprint(report.NotSimulated), "MAX_EXECUTION_TIME runs on real time", "PROCESSLIST follows neither",
		"WAIT_TIMEOUT never", "never runs its event", "begin without what the setup has done")
	expect(t, "the zone of the setup", zone, "error 1298")
}

func TestAMalformedLoginEndsOnlyItsConnection(t *testing.T) {
	var after string
	run(t, simmysql.Start(t, simmysql.Options{}), noFaults, func(db *simmysql.Database) {
		conn := must(net.Dial("tcp", db.Addr()))
		must(conn.Write([]byte("\x03\x00\x00\x01abc")))
		must(io.ReadAll(conn))
		after = connect(db.DSN()).do("select 1")
	})
	expect(t, "the next connection", after, "1")
}
