//go:build fencepost_integration

package postgres

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

func TestTheURLOfSetupNamesItsServerWithoutTheQuery(t *testing.T) {
	if err := Installed(); err != nil && os.Getenv("CI") != "true" {
		t.Skip(err)
	}
	var leftOpen *pgconn.PgConn
	cluster, err := NewCluster(Config{Schema: "create table ours ()", Setup: func(ctx context.Context, address string) error {
		parsed, err := url.Parse(address)
		if err != nil {
			return err
		}
		// Connect only to what is known not to be a default.
		if parsed.Hostname() != "127.0.0.1" || parsed.Port() == "" || parsed.Port() == "5432" {
			return fmt.Errorf("%s has no host and port of its own", address)
		}
		parsed.RawQuery = ""
		if leftOpen, err = pgconn.Connect(ctx, parsed.String()); err != nil {
			return err
		}
		return leftOpen.Exec(ctx, "table ours").Close()
	}})
	if err != nil {
		t.Fatal(err)
	}
	if leftOpen.Exec(t.Context(), "select 1").Close() == nil {
		t.Error("a connection outlives Setup")
	}
	if err := cluster.Close(); err != nil {
		t.Error(err)
	}
}
