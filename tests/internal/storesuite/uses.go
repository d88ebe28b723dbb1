package storesuite

import (
	"context"
	"database/sql"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/window"
	"github.com/fencepost-sim/fencepost/simtest"
)

// Statement is one with what its store must say of it.
type Statement struct {
	SQL string
	// Uses has its tables in alphabetical order, with a "!" after each that it writes.
	Uses string
	// IsUndone is for an insert that a rollback undoes.
	IsUndone bool
}

// CheckUses runs different statements in one session. in returns the arguments of sql.Open.
func CheckUses(t *testing.T, statements []Statement, in func(*simtest.World) (driver, source string)) {
	report, err := simtest.Explore(simtest.Options{}, func(w *simtest.World) {
		driver, source := in(w)
		end := w.Never("the script ends") // only a failure has a journal
		w.Go("client", func(ctx context.Context, p *simtest.Process) error {
			if err := execute(ctx, driver, source, statements); err != nil {
				t.Error(err)
			}
			end.Saw(p, "")
			return nil
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	j := report.Failures[0].Outcome.Journal
	touches := window.Touches(j)
	for _, s := range statements {
		at := slices.IndexFunc(j.Events, func(event journal.Event) bool {
			command, ok := event.Data.(*journal.Command)
			return ok && command.Name == s.SQL
		})
		if got := usesOf(touches[at]); at < 0 || got != s.Uses {
			t.Errorf("%s, at event %d, uses %q; want %q", s.SQL, at, got, s.Uses)
		}
		if strings.HasPrefix(s.SQL, "insert") && touches[at].IsDurable == s.IsUndone {
			t.Errorf("%s is durable: %t", s.SQL, touches[at].IsDurable)
		}
	}
}

func execute(ctx context.Context, driver, source string, statements []Statement) error {
	db, err := sql.Open(driver, source)
	if err != nil {
		return err
	}
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	for _, s := range statements {
		if _, err := conn.ExecContext(ctx, s.SQL); err != nil {
			return err
		}
	}
	return nil
}

func usesOf(touch window.Touch) string {
	var names []string
	for _, use := range touch.Uses {
		if use.Writes {
			use.Object += "!"
		}
		names = append(names, use.Object)
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}
