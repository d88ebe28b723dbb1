//go:build fencepost_integration

package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func TestTheEnginesTableHasTheRowsOfTheREADMEAndTheirReplays(t *testing.T) {
	exit, out, stderr := simrun("table", "--json")
	var table reports.CrashTable
	if err := json.Unmarshal([]byte(out), &table); exit != exitHolds || err != nil {
		t.Fatal(exit, err, stderr)
	}
	documented := crashRow.FindAllStringSubmatch(readFile(t, "../../README.md"), -1)
	if len(table.Rows()) != len(documented) {
		t.Fatalf("the README has %d rows:\n%s", len(documented), &table)
	}
	for _, row := range documented {
		name, charges := row[1], row[3]
		recovery := table.Cell(name, "recovery")
		if recovery.Recovery <= 0 || table.Cell(name, "side effects").Text != charges || table.Cell(name, "fencing").Text != "ok" {
			t.Errorf("%s differs in:\n%s", name, &table)
		}
		_, flags, _ := strings.Cut(recovery.Reproduce, "simrun ")
		_, replayed, _ := simrun(strings.Fields(flags)...)
		wantParts(t, replayed, name+": ", "side effects: "+charges+",")
	}
	for _, variant := range scenarios.Variants() {
		if exit, out, _ := simrun("table", "--variant", variant.String(), "--seed=7"); exit != exitHolds {
			t.Errorf("%s:\n%s", variant, out)
		}
	}
}

func TestOnlyTheReportOfAGateHasTheEnginesTable(t *testing.T) {
	t.Chdir(t.TempDir())
	tree{"fencepost.yaml": "scenarios:\n  - names: [failover, heartbeat-stall]\nreport: out\n"}.write(t)
	exit, out, stderr := simrun("gate")
	if exit != exitHolds {
		t.Fatal(exit, out, stderr)
	}
	wantNone(t, out, "crash table")
	wantParts(t, readFile(t, "out/summary.md"), "Crash table of the engine", "| heartbeat-stall | 62s |", "--scenario heartbeat-stall")
}
