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
	faulty := writes.on(keeps, false)
	servicetest.Check(t, simtest.Options{Edition: 2, Quick: true}, faulty)
	MustFind(t, simtest.Options{Edition: 3, Quick: true}, faulty,
		"finding 1: POST /first is not accepted\n…"+refusal+"…\n…only new ones reach the writer…")
	report, err := servicetest.Explore(simtest.Options{Edition: 3}, faulty)
	if err != nil {
		t.Fatal(err)
	}
	if found := report.CrashTable.Findings; len(found) != 1 {
		t.Errorf("got %d findings, want one for both steps, in the %s", len(found), report.CrashTable)
	}
	seeds := []uint64{1}
	if long.Asked() {
		seeds = append(seeds, 2, 3)
	}
	for _, seed := range seeds {
		servicetest.Check(t, simtest.Options{Edition: 3, Seed: seed}, writes.on(closes, true))
	}
}
