//go:build fencepost_integration

package main

import (
	"flag"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

var bug = flag.Bool("bug", false, "test the receiver with its bug")

func TestMain(m *testing.M) { simtest.Main(m) }

var (
	claims    = servicetest.Claims{Recovery: 12 * time.Second, Deduplicates: true}
	tableOnly = simtest.Options{Runs: simtest.NoRuns}
)

func adapter(bug bool) func(*simtest.World) servicetest.Endpoint {
	return func(w *simtest.World) servicetest.Endpoint {
		env := []string{"REDIS_ADDR=" + simredis.New(w, simredis.Options{}).Addr()}
		if bug {
			env = append(env, "BUG=1")
		}
		return servicetest.Endpoint{
			Program: simtest.Program{Main: main, Env: env},
			Port:    8080,
			Request: func(id string) *http.Request { return httptest.NewRequest("POST", "/events/"+id, nil) },
			Host:    "ledger.example",
		}
	}
}

func TestCrashTable(t *testing.T) {
	servicetest.CheckEndpoint(t, tableOnly, claims, adapter(*bug))
}

// The lost request costs one lease, and the ledger's refusal of the retry another.
func TestEachFailureHasItsOwnRecovery(t *testing.T) {
	const plan = `
		scene generated
		op send process=observer fails=1
		fault lose-request process=replica-1 point=http.ledger.example`
	servicetest.CheckEndpoint(t, simtest.Options{Plan: plan}, claims, adapter(false))
}

func TestBugCreditsTwoCopiesAtOnce(t *testing.T) {
	report, err := servicetest.ExploreEndpoint(tableOnly, claims, adapter(true))
	if err != nil {
		t.Fatal(err)
	}
	for _, cell := range report.CrashTable.Cells {
		hasCopies := cell.Window == "two at once" || cell.Window == "other workloads"
		if cell.Broken() != (hasCopies && cell.Fault == "no fault") {
			t.Errorf("got %q in %+v", cell.Label(), cell)
		}
	}
	documented.BlockWith(t, "../../docs/guide/crash-table.md", "\nbefore the effect ").ExpectIn(t, report.CrashTable.String())
}
