package storesuite

// The twins of a failover that leaves the open connections read-only. They differ in their client.

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// RunReadOnly takes a client that keeps a connection which refuses a write, and one that closes it.
// The finding must quote refusal, and be one for both steps.
func RunReadOnly(t *testing.T, keeps, closes Store, refusal string) {
	writes := twin{paths: []string{"/first", "/second"}, serve: func(a *app, step int) error { return a.Write(Value{Names[step], 1}) }}
	demoting := func(store Store, isFixed bool) func(*simtest.World) servicetest.Service {
		return func(w *simtest.World) servicetest.Service {
			s := writes.on(store, isFixed)(w)
			s.ReadOnlyFailover = true
			return s
		}
	}
	servicetest.Check(t, simtest.Options{Quick: true}, writes.on(keeps, false)) // its store cannot fail over like that
	faulty := demoting(keeps, false)
	MustFind(t, simtest.Options{Quick: true}, faulty,
		"finding 1: POST /first is not accepted after a read-only failover\n…"+refusal+"…\n…only new ones reach the writer…")
	report, err := servicetest.Explore(simtest.Options{}, faulty)
	if err != nil {
		t.Fatal(err)
	}
	if found := report.CrashTable.Findings; len(found) != 1 {
		t.Errorf("got %d findings, want one for both steps, in the %s", len(found), report.CrashTable)
	} else if got, want := found[0].Harms, "POST /first is not accepted"; len(got) != 1 || got[0] != want {
		t.Errorf("got the harms %q, want only %q, from which the others follow", got, want)
	}
	seeds := []uint64{1}
	if long.Asked() {
		seeds = append(seeds, 2, 3)
	}
	for _, seed := range seeds {
		servicetest.Check(t, simtest.Options{Seed: seed}, demoting(closes, true))
	}
}
