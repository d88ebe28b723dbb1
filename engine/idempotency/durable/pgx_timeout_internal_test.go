//go:build fencepost_integration

package durable

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/internal/testutil/testserver"
)

func TestTheProbeTellsASlowStatementFromAnIdleSession(t *testing.T) {
	address := testserver.Postgres(t)
	conn, err := pgx.Connect(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	if isActive(t.Context(), conn) {
		t.Error("an idle session counts as active")
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	var statement sync.WaitGroup
	statement.Go(func() { _, _ = conn.Exec(ctx, "SELECT pg_sleep(600)") })
	for ctx.Err() == nil && !isActive(ctx, conn) {
		time.Sleep(10 * time.Millisecond)
	}
	if ctx.Err() != nil {
		t.Error("a running statement does not count as active")
	}
	cancel()
	statement.Wait()
	<-conn.PgConn().CleanupDone() // the cancellation has closed it
}
