//go:build fencepost_integration

package main

// One record serves every subject, so their reports have the same fields.

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/reports"
)

const chargesTwice = `package queue

import (
	"net/http"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
)

func TestMain(m *testing.M) { simtest.Main(m) }

func TestCharges(t *testing.T) {
	t.Run("once", func(t *testing.T) {
		simtest.Check(t, simtest.Options{}, func(w *simtest.World) {
			charges := w.AtMostOnce("no order is charged twice")
			w.Serve("bank.example", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				charges.Did(nil, r.URL.Path)
			}))
			w.Exec("billing", simtest.Program{Main: Charge})
		})
	})
}
`

const charger = `package queue

import (
	"log"
	"net/http"
)

func Charge() {
	if _, err := http.Post("http://bank.example/order-1", "", nil); err != nil {
		log.Fatal(err)
	}
}
`

// needsNoFault is what the engine's mutant violates with an empty plan.
const needsNoFault = "I1 no-loss"

// wantRecord checks the fields that a violation has from its record. file is one of its locations.
func wantRecord(t *testing.T, folder, test, invariant, file string) {
	t.Helper()
	for _, result := range readResults(t, folder) {
		for _, check := range result.Checks {
			if i := slices.IndexFunc(check.Violations, func(v reports.Violation) bool { return strings.HasPrefix(v.Invariant, invariant) }); i >= 0 {
				checkRecord(t, folder, result, check.Violations[i], test, file)
				return
			}
		}
	}
	t.Errorf("no violation of %q in %+v", invariant, readResults(t, folder))
}

func checkRecord(t *testing.T, folder string, result reports.Result, v reports.Violation, test, file string) {
	t.Helper()
	isTyped := func(l reports.Location) bool {
		return strings.HasPrefix(l.File, file) && l.Package != "" && l.Function != "" && l.Line > 0 && !l.External
	}
	_, noPage := os.Stat(filepath.Join(folder, v.Page))
	for field, isRight := range map[string]bool{
		"test":      v.Test != "" && strings.HasPrefix(v.Test, test),
		"message":   v.Message != "" && v.What != "",
		"seed":      v.Seed != nil,
		"plan":      (len(v.Plan) > 0) == (v.Invariant != needsNoFault),
		"story":     v.Story != "",
		"locations": slices.ContainsFunc(v.Locations, isTyped),
		"cause":     slices.ContainsFunc(result.Causes, func(c reports.Cause) bool { return c.Rank == v.Cause && c.Title != "" }),
		"reproduce": v.Reproduce != "",
		"page":      v.Page != "" && noPage == nil,
	} {
		if !isRight {
			v.Story = ""
			t.Errorf("its %s is wrong: %+v", field, v)
		}
	}
}

func wantInFile(t *testing.T, path string, parts ...string) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range parts {
		if !strings.Contains(string(text), part) {
			t.Errorf("%s lacks %q", filepath.Base(path), part)
		}
	}
}

func TestTheEngineReportsARecord(t *testing.T) {
	folder := t.TempDir()
	exit, _, stderr := simrun("explore", "--runs", "20", "--seed", "3", "--mutant", "publish-stores-nothing", "--save", t.TempDir(), "--report", folder)
	if exit != exitViolated {
		t.Fatalf("exit %d: %s", exit, stderr)
	}
	wantRecord(t, folder, "seed ", needsNoFault, "engine/")
}

func TestACheckHandsItsRecordToTheGate(t *testing.T) {
	inModuleOf(t, charger)
	if err := os.WriteFile("queue/queue_test.go", []byte(chargesTwice), 0o666); err != nil {
		t.Fatal(err)
	}
	exit, out, stderr := simrun("gate", writeGateFile(t, "tests: {packages: [./queue]}"), "--report", "out")
	if exit != exitViolated || !strings.Contains(out, "TestCharges/once: queue_test.go:14: violated: no order is charged twice") {
		t.Fatalf("exit %d: %s%s", exit, out, stderr)
	}
	wantParts(t, out, "reproduce simrun test example.com/user/queue -run '^TestCharges$/^once$' ", " -simtest.seed=1 ")
	wantRecord(t, "out", "TestCharges/once", "no order is charged twice", "queue/queue.go")
	wantInFile(t, "out/results.sarif", `"invariant": "no order is charged twice"`, `"cause": "`, `"fault `)
	wantInFile(t, "out/index.html", "<b>Cause</b>", "fault ", "queue/queue")
	if junit, _ := os.ReadFile("out/junit.xml"); strings.Contains(string(junit), "fencepost.record") {
		t.Error("the record is in the test's log")
	}
}

func TestStressReportsARecordFromTheRootOfItsRepository(t *testing.T) {
	inStressModule(t)
	module, _ := os.Getwd()
	if err := os.Mkdir(filepath.Join(module, "..", ".git"), 0o777); err != nil {
		t.Fatal(err)
	}
	exit, out, stderr := simrun("stress", "--no-race", "--no-real-runs", "--budget=10h", "-run", "TestFaultyLostUpdate", "--report", "out", ".")
	if exit != exitViolated {
		t.Fatalf("exit %d: %s%s", exit, out, stderr)
	}
	file := filepath.Base(module) + "/ordinary_test.go"
	wantRecord(t, "out", "TestFaultyLostUpdate", "the assertion at ", file)
	wantInFile(t, "out/results.sarif", `"uri": "`+file+`"`)
}
