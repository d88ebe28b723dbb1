//go:build fencepost_integration

package main

// Tables of workers on Redis and PostgreSQL.

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	postgres "github.com/fencepost-sim/fencepost/internal/backend/postgres/install"
	"github.com/fencepost-sim/fencepost/internal/backend/redis/external"
	"github.com/fencepost-sim/fencepost/internal/testutil/loopback"
)

// needServer skips a test whose server is missing, except in CI.
func needServer(t *testing.T, whyMissing error) {
	t.Helper()
	if whyMissing != nil && os.Getenv("CI") != "true" {
		t.Skip(whyMissing)
	}
}

// wantTwins runs one trial of a drawn worker whose ledger is written with the end of its job, with
// and without the bug that a stale worker writes it too.
func wantTwins(t *testing.T, store string) {
	t.Helper()
	program := buildDrawnWorker(t)
	draw := "0 silence=no calls=1 write=transaction returns-early=no renewal=no lease=30s poll=5s store=" + store
	for _, bug := range []string{"commits-unchecked", "none"} {
		if problem, _ := judgeDraw(t, program, draw+" bug="+bug, "--only", "heartbeat-stall", "--parallel", "1"); problem != "" {
			t.Error(problem)
		}
	}
}

func TestDataThatEndsWithItsJobIsComparedOnRedis(t *testing.T) {
	t.Parallel()
	needServer(t, external.Installed())
	wantTwins(t, "redis")
}

func TestDataThatEndsWithItsJobIsComparedOnPostgres(t *testing.T) {
	t.Parallel()
	_, err := postgres.Locate()
	needServer(t, err)
	wantTwins(t, "postgres")
}

func TestAClaimThatAddsToTheDataGetsNoPass(t *testing.T) {
	t.Parallel()
	_, err := postgres.Locate()
	needServer(t, errors.Join(err, external.Installed()))
	program := buildDrawnWorker(t)
	for _, draw := range []string{
		"redis bug=counts-in-claim stock=counted-up", "redis bug=none", "postgres bug=counts-in-claim stock=published", "postgres bug=none",
	} {
		draw = "0 silence=no calls=1 count=log lease=30s poll=5s store=" + draw
		if problem, _ := judgeDraw(t, program, draw, "--only", "crash-before-handler", "--parallel", "1"); problem != "" {
			t.Error(problem)
		}
	}
}

// The trials run on benches whose clocks are days apart.
func TestAKeyWithTheDateIsNoDifference(t *testing.T) {
	t.Parallel()
	needServer(t, external.Installed())
	const draw = "3 store=redis bug=none daily=yes write=upsert silence=no lease=30s"
	if problem, _ := judgeDraw(t, buildDrawnWorker(t), draw, "--only", "sigterm-in", "--parallel", "2"); problem != "" {
		t.Error(problem)
	}
}

func TestAWorkerCannotReachTheDefaultPortOfItsStore(t *testing.T) {
	t.Parallel()
	_, err := postgres.Locate()
	needServer(t, errors.Join(err, external.Installed()))
	if !loopback.Only(t) {
		return
	}
	for port, flag := range map[string]string{"6379": "--redis-env", "5432": "--postgres-env"} {
		own, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.MustParseAddrPort("127.0.0.1:"+port)))
		if err != nil {
			t.Fatal(err)
		}
		defer own.Close()
		out := wantTable(t, exitViolated, "bash -c ': > /dev/tcp/127.0.0.1/"+port+"'; sleep 100", flag, "STORE_URL", "--publisher", "true")
		wantParts(t, out, ":"+port+", which may hold your data, so that was refused", "STORE_URL", "INCONCLUSIVE")
		if err := own.SetDeadline(time.Now().Add(100 * time.Millisecond)); err != nil {
			t.Fatal(err)
		}
		if _, err := own.Accept(); err == nil {
			t.Errorf("the worker has reached the server at the port %s", port)
		}
	}
}

func TestATableSaysWhatIsWrongWithItsStores(t *testing.T) {
	t.Setenv("FENCEPOST_REDIS_SERVER", "/nowhere")
	t.Setenv("FENCEPOST_POSTGRES_BIN", "/nowhere")
	for want, flags := range map[string][]string{
		"apt-get install redis-server":           {"--redis-env", "REDIS_URL"},
		"apt-get install postgresql":             {"--postgres-env", "DATABASE_URL"},
		"URL cannot have the connection strings": {"--postgres-env", "URL", "--redis-env", "URL"},
		"--setup has failed\n  no such table":    {"--setup", "echo no such table >&2; exit 3"},
	} {
		wantParts(t, wantTable(t, exitUsage, "sleep 100", append(flags, "--publisher", "true")...), want)
	}
}
