package pgsim_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/internal/enginetest/pgsim"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func begin(t *testing.T, c *pgsim.Client) pgport.Tx {
	t.Helper()
	tx, err := c.Begin(t.Context(), pgport.ReadCommitted)
	if err != nil {
		t.Fatal(err)
	}
	return tx
}

func TestBeginWaitsWhenPoolIsExhausted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := pgsim.NewClient(pgsim.New(), host.New(host.Options{}), time.Now)
		c.Connections = 2
		first := begin(t, c)
		begin(t, c)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := c.Begin(ctx, ""); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a third connection: %v", err)
		}
		got := make(chan pgport.Tx)
		go func() { got <- begin(t, c) }()
		synctest.Wait()
		if err := first.Rollback(t.Context()); err != nil {
			t.Error(err)
		}
		if err := (<-got).Commit(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestFailoverAbortsOpenTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, h := pgsim.New(), host.New(host.Options{})
		c := pgsim.NewClient(server, h, time.Now)
		tx := begin(t, c)
		if _, err := tx.Exec(t.Context(), pgport.CreateTable); err != nil {
			t.Fatal(err)
		}
		h.Enter(func() { server.Failover(0) })
		if _, err := tx.Exec(t.Context(), pgport.Claim, "a", "t"); !errors.Is(err, pgport.ErrUnknownOutcome) {
			t.Errorf("a statement of a transaction that is gone: %v", err)
		}
		if _, err := begin(t, c).Exec(t.Context(), pgport.Claim, "a", "t"); !pgport.HasCode(err, "42P01") {
			t.Errorf("the table of a transaction that is gone: %v", err)
		}
	})
}

func TestFailoverUnblocksWaitingStatement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, h := pgsim.New(), host.New(host.Options{})
		c := pgsim.NewClient(server, h, time.Now)
		holder := begin(t, c)
		for _, statement := range []*pgport.Statement{pgport.CreateTable, pgport.Claim} {
			if _, err := holder.Exec(t.Context(), statement, "a", "t"); err != nil {
				t.Fatal(err)
			}
		}
		got := make(chan error)
		waiter := begin(t, c)
		go func() {
			_, err := waiter.Exec(t.Context(), pgport.Claim, "a", "t")
			got <- err
		}()
		synctest.Wait()
		h.Enter(func() { server.Failover(0) })
		if err := <-got; !errors.Is(err, pgport.ErrUnknownOutcome) {
			t.Errorf("the blocked statement: %v", err)
		}
	})
}

func TestFailoverLosesLastCommitsButKeepsTable(t *testing.T) {
	server, h := pgsim.New(), host.New(host.Options{})
	c := pgsim.NewClient(server, h, time.Now)
	for _, statements := range [][]*pgport.Statement{{pgport.CreateTable}, {pgport.Claim, pgsim.Effect}, {pgsim.Effect}} {
		tx := begin(t, c)
		for _, statement := range statements {
			if _, err := tx.Exec(t.Context(), statement, "a", "t"); err != nil {
				t.Fatal(err)
			}
		}
		if err := tx.Commit(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	var lost pgsim.Lost
	h.Enter(func() { lost = server.Failover(9) })
	if len(lost.Effects) != 2 || len(lost.Claims) != 1 || lost.Claims[0].Event != "a" ||
		server.Effects("a") != 0 || server.Claimed("a", "t") {
		t.Errorf("lost %+v; %d effects, claimed %v", lost, server.Effects("a"), server.Claimed("a", "t"))
	}
	if rows, err := begin(t, c).Exec(t.Context(), pgport.Claim, "a", "t"); rows != 1 || err != nil {
		t.Errorf("the next claim: %d rows, %v", rows, err)
	}
}

func TestUnknownStatementsAndValuesFailTheTransaction(t *testing.T) {
	c := pgsim.NewClient(pgsim.New(), host.New(host.Options{}), time.Now)
	for code, call := range map[string]func(tx pgport.Tx) error{
		"0A000": func(tx pgport.Tx) error {
			_, err := tx.Exec(t.Context(), &pgport.Statement{Name: "mystery"})
			return err
		},
		"22023": func(tx pgport.Tx) error {
			_, err := tx.Text(t.Context(), pgport.LockTimeout, "soon")
			return err
		},
	} {
		tx := begin(t, c)
		if err := call(tx); !pgport.HasCode(err, code) {
			t.Errorf("got %v, want %s", err, code)
		}
		if err := tx.Commit(t.Context()); err == nil {
			t.Error("the failed transaction commits")
		}
	}
}
