//go:build fencepost_integration

package main

// Tables of workers on Redis and PostgreSQL.

import (
	"os"
	"testing"

	postgres "github.com/fencepost-sim/fencepost/internal/backend/postgres/install"
	"github.com/fencepost-sim/fencepost/internal/backend/redis/external"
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
