//go:build fencepost_integration

package stores

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

// What pgx sends after a failed handshake depends on its version.
func TestNoFaultInAHandshakeEndsTheTest(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{})
	twins.Passes(t, func(w *simtest.World) {
		db, connected := server.In(w), w.AtLeastOnce("the client connects", "a")
		w.Go("a", func(ctx context.Context, p *simtest.Process) error {
			conn, err := pgx.Connect(ctx, db.URL())
			if err != nil {
				return err
			}
			connected.Did(p, "a")
			return conn.Close(ctx)
		})
	})
}
