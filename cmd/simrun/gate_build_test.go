//go:build fencepost_integration

package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSimulatedGateResultsAreDeterministic(t *testing.T) {
	t.Parallel()
	file := writeGateFile(t, `
scenarios: [{names: [no-faults, heartbeat-stall], variants: all, runs: 3}]
search: [{strategy: random, runs: 20}]
mutants: [success-without-token]
`)
	var before string
	for range 2 {
		folder := t.TempDir()
		exit, out, stderr := simrun("gate", file, "--report", folder)
		if exit != exitHolds || !strings.Contains(out, "GATE PASSED") {
			t.Fatalf("exit %d, %s\n%s", exit, stderr, out)
		}
		results, err := os.ReadFile(filepath.Join(folder, "results.json"))
		if err != nil || len(results) < 1000 || before != "" && before != string(results) {
			t.Errorf("%d bytes of results, %v; they differ from those before", len(results), err)
		}
		before = string(results)
	}
}

func TestFailingGatePrintsReproduceCommands(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"go.mod": "module example\n\ngo 1.26\n",
		"x_test.go": `package example

import "testing"

func TestGood(t *testing.T) {}
func TestBad(t *testing.T)  { t.Run("one", func(t *testing.T) { t.Error("two holders") }) }
func TestLater(t *testing.T) { t.Skip("no Docker") }
func TestCut(t *testing.T)   { t.Attr("fencepost.incomplete", "searched only in part: after 1 of 9 single faults the budget of 1s was over") }
func TestOld(t *testing.T)   { t.Attr("fencepost.obsolete", "testdata/simtest/TestOld/1.txt is obsolete") }
`,
		"fencepost.yaml": "tests: {packages: [./...]}\nsearch: [{strategy: random, runs: 3, coverage: 90}]\nreport: out\n",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	exit, out, stderr := simrun("gate")
	if exit != exitViolated {
		t.Errorf("exit %d, %s", exit, stderr)
	}
	for _, want := range []string{
		"TestBad/one: x_test.go:6: two holders", "reproduce simrun test example -run '^TestBad$/^one$'",
		"injection points were reached", "tests      2 of 6 tests passed, 2 SKIPPED, outdated plans: 1, 2 FAILED",
		"after 1 of 9 single faults", "TestOld/1.txt is obsolete", "GATE FAILED",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("output lacks %q:\n%s", want, out)
		}
	}
	if strings.Contains(out, "TestGood") {
		t.Errorf("it blames a test that passed:\n%s", out)
	}
	junit, err := os.ReadFile("out/junit.xml")
	if err != nil || !strings.Contains(string(junit), "two holders") {
		t.Errorf("%v\n%s", err, junit)
	}
	sarif, err := os.ReadFile("out/results.sarif")
	if err != nil || !strings.Contains(string(sarif), `"uri": "x_test.go"`) {
		t.Errorf("%v; nothing points at the test in\n%s", err, sarif)
	}
}

func TestGateExplainsPackageLevelFailures(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"go.mod":            "module example\n\ngo 1.26\n",
		"torn/x_test.go":    "package torn\n\nvar x int = \"text\"\n",
		"crashed/x_test.go": "package crashed\n\nimport \"testing\"\n\nfunc TestStuck(t *testing.T) { go panic(\"no lock\"); select {} }\n",
		"none/x.go":         "package none\n",
	} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	exit, out, stderr := simrun("gate", writeGateFile(t, "tests: {packages: [./...]}"))
	for _, want := range []string{
		"cannot use \"text\"", "simrun test example/torn\n", "panic: no lock",
		"simrun test example/crashed -run '^TestStuck$'\n",
	} {
		if exit != exitViolated || !strings.Contains(out, want) {
			t.Errorf("exit %d, %s; output lacks %q:\n%s", exit, stderr, want, out)
		}
	}
	exit, out, stderr = simrun("gate", writeGateFile(t, "tests: {packages: [./none]}"), "--quiet")
	if exit != exitViolated || !strings.Contains(out, "no test ran") {
		t.Errorf("without a test: exit %d, %s\n%s", exit, stderr, out)
	}
}
