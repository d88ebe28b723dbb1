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
	cluster, err := NewCluster("", "create table ours ()", func(ctx context.Context, address string) error {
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
	})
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

func TestOnlyOurUserIsForwarded(t *testing.T) {
	const row = "   1: 0100007F:%04X 0100007F:9C40 01 00000000:00000000 00:00000000 00000000 %d 0 1234\n"
	table := "  sl  local_address rem_address\n" + fmt.Sprintf(row, 50001, os.Geteuid()) + fmt.Sprintf(row, 50002, os.Geteuid()+1)
	for port, want := range map[int]bool{50001: false, 50002: true} {
		if got := ofOtherUser(table, port, 40000); got != want {
			t.Errorf("port %d is of another user: %t, want %t", port, got, want)
		}
	}
}
