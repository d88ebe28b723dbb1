package twins

import (
	"os"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/backend/postgres"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

// Postgres is simpostgres.Start, but skips the test on a machine without the server, except in CI.
func Postgres(t testing.TB, options simpostgres.Options) *simpostgres.Server {
	t.Helper()
	NeedRuntime(t)
	if err := postgres.Installed(); err != nil && os.Getenv("CI") != "true" {
		t.Skip(err)
	}
	return simpostgres.Start(t, options)
}
