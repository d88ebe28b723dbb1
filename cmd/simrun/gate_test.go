package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/gate"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

func writeGateFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "gate.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestSimulatedGateResultsAreDeterministic(t *testing.T) {
	long.Only(t, "run")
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

func TestGateFileInitAndValidation(t *testing.T) {
	t.Chdir(t.TempDir())
	if exit, _, stderr := simrun("gate"); exit != exitUsage || !strings.Contains(stderr, "simrun gate --init writes one") {
		t.Errorf("without a file: exit %d, %s", exit, stderr)
	}
	if exit, out, stderr := simrun("gate", "--init"); exit != exitHolds || !strings.Contains(out, "fencepost.yaml is written") {
		t.Errorf("exit %d, %s", exit, stderr)
	}
	if exit, _, stderr := simrun("gate", "--init"); exit != exitUsage || !strings.Contains(stderr, "file exists") {
		t.Errorf("the second time: exit %d, %s", exit, stderr)
	}
	// The commented-out sections must be valid too.
	text, err := os.ReadFile("fencepost.yaml")
	if err != nil {
		t.Fatal(err)
	}
	all := strings.NewReplacer("# chaos:", "chaos:", "# scenarios:", "scenarios:", "# search:", "search:",
		"# mutants:", "mutants:", "# stress:", "stress:", "\n#   ", "\n  ").Replace(string(text))
	if _, err := gate.Read(writeGateFile(t, all), gateCommands); err != nil {
		t.Error(err)
	}
	for text, want := range map[string]string{
		"tests: {packages: [x], budgets: 1s}": `line 1: tests.budgets: unknown key; the keys are packages, budget, timeout`,
		"search:\n  - strategy: places\n    run: 3": `line 3: search[0].run: unknown key; ` +
			`the keys are strategy, runs, seed, depth, coverage`,
		"scenarios: [{names: [monday]}]":                 "line 1: scenarios[0].names[0]: ",
		"scenarios: [{variants: all}]":                   "names is empty",
		"# tests: {packages: [x]}":                       "lists nothing to check",
		"search: [{strategy: guess}]":                    `--strategy "guess"; must be one of: crashes`,
		"search: [{strategy: orders, coverage: 3}]":      "use places, random",
		"mutants: [none]":                                "must be one of: scan-skips-first",
		"chaos: [{scenario: wrong-clocks}]":              "these scenarios fit: no-faults",
		"tests: {packages: [./...], budget: soon}":       `budget: "soon" must be a positive duration`,
		"tests: {budget: 1s}":                            "packages is empty",
		"report: out":                                    "lists nothing to check",
		"chaos: 7":                                       `line 1: chaos: write "key: value"`,
		"mutants: all\n---\nsearch: {}":                  "line 2: a second YAML document",
		"search:\n  runs: 1\n  coverage: 0.9":            "line 3: search.coverage: 0.9 looks like a fraction; write a percentage: 90",
		"search: {coverage: .nan}":                       "0 to 100",
		"search:\n  depth: 2\n  runs: x":                 "line 3: search.runs: ",
		"search: {}\n\nsearch: {}":                       "line 3: search: already given in line 1",
		"search: {runs: [1, 2]}":                         "write a single value",
		"search: &a [*a]":                                `write "key: value"`,
		"search: {<<: {run: 1}}":                         `unknown merged keys ["run"]`,
		"tests: {packages: [./...]}\nchaos: [{seed: x}]": "must be a whole number",
	} {
		exit, _, stderr := simrun("gate", writeGateFile(t, text))
		if exit != exitUsage || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit %d, %s; want %q", text, exit, stderr, want)
		}
	}
}

func TestEquivalentYAMLFormsAreAccepted(t *testing.T) {
	for _, text := range []string{
		"scenarios:\n  names: no-faults\n  runs: 2",
		"\ufeff---\r\nscenarios:\r\n- names: ['no-faults'] # why\r\n  runs: \"2\"\r\nchaos:\r\n---\r\n",
		"scenarios:\n- &one {names: [no-faults]}\n- <<: *one\n  seed: 2",
		"scenarios: [&one {names: no-faults}, *one]",
		`{"scenarios": [{"names": ["no-faults"], "runs": 2}]}`,
	} {
		if exit, out, stderr := simrun("gate", writeGateFile(t, text)); exit != exitHolds || !strings.Contains(out, "in 2 runs") {
			t.Errorf("%q: exit %d, %s%s", text, exit, out, stderr)
		}
	}
}

func TestAnEmptySectionIsReported(t *testing.T) {
	for _, section := range []string{"tests:", "tests: {}", "tests: {packages: []}", "chaos:"} {
		file := writeGateFile(t, "scenarios: {names: no-faults}\n"+section)
		exit, out, stderr := simrun("gate", file, "--report", t.TempDir())
		if exit != exitHolds || strings.Count(out, "the section is empty") != 1 {
			t.Errorf("%s: exit %d, %s%s", section, exit, out, stderr)
		}
	}
}

func TestSourceMutantsAreSkippedOutsideACheckout(t *testing.T) {
	t.Chdir(t.TempDir())
	exit, out, stderr := simrun("gate", writeGateFile(t, "mutants: [no-margin, publish-stores-nothing]"))
	if exit != exitHolds || !strings.Contains(out, "1 of 2 passed, 1 SKIPPED") {
		t.Errorf("exit %d, %s%s", exit, out, stderr)
	}
}
