package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/gate"
	"github.com/fencepost-sim/fencepost/internal/chaos"
)

func writeGateFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "gate.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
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
	all := strings.NewReplacer("# chaos:", "chaos:", "# table:", "table:", "# scenarios:", "scenarios:", "# search:", "search:",
		"# mutants:", "mutants:", "# stress:", "stress:", "\n#   ", "\n  ").Replace(string(text))
	if _, err := gate.Read(writeGateFile(t, all), gateCommands); err != nil {
		t.Error(err)
	}
	for text, want := range map[string]string{
		"tests: {packages: [x], budgets: 1s}": `line 1: tests.budgets: unknown key; the keys are packages, budget, timeout`,
		"search:\n  - strategy: places\n    run: 3": `line 3: search[0].run: unknown key; ` +
			`the keys are strategy, runs, seed, depth, coverage`,
		"scenarios: [{names: [monday]}]":               "line 1: scenarios[0].names[0]: ",
		"scenarios: [{variants: all}]":                 "names is empty",
		"# tests: {packages: [x]}":                     "lists nothing to check",
		"search: [{strategy: guess}]":                  `--strategy "guess"; must be one of: crashes`,
		"search: [{strategy: crashes, coverage: 3}]":   "use places, random",
		"mutants: [none]":                              "must be one of: scan-skips-first",
		"chaos: [{scenario: wrong-clocks}]":            "these scenarios fit: no-faults",
		"tests: {packages: [./...], budget: soon}":     `budget: "soon" must be a positive duration`,
		"tests: {budget: 1s}":                          "packages is empty",
		"report: out":                                  "lists nothing to check",
		"table: [{variant: 'at-most-once,ordered,1'}]": "give it worker or mongodb",
		"chaos: 7":                                       `line 1: chaos: write "key: value"`,
		"mutants: all\n---\nsearch: {}":                  "line 2: a second YAML document",
		"search:\n  runs: 1\n  coverage: 0.9":            "line 3: search.coverage: 0.9 looks like a fraction; write a percentage: 90",
		"search: {coverage: .nan}":                       "0 to 100",
		"search:\n  depth: 2\n  runs: x":                 "line 3: search.runs: ",
		"search: {}\n\nsearch: {}":                       "line 3: search: already given in line 1",
		"search: {runs: [1, 2]}":                         "write a single value",
		"table:\n  allow: *.pay.example":                 `begins with * needs quotes, as in "*.pay.example"`,
		"table:\n  ignore: [a, *_log]":                   `begins with * needs quotes, as in "*_log"`,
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
		"scenarios:\n\u00a0\u00a0names:\u00a0no-faults\n  runs: 2",
		"scenarios: [&one {names: no-faults}, *one]",
		`{"scenarios": [{"names": ["no-faults"], "runs": 2}]}`,
	} {
		if exit, out, stderr := simrun("gate", writeGateFile(t, text)); exit != exitHolds || !strings.Contains(out, "in 2 runs") {
			t.Errorf("%q: exit %d, %s%s", text, exit, out, stderr)
		}
	}
}

func TestAMockMayBeAMapping(t *testing.T) {
	for _, mock := range []string{" pay.example=http://127.0.0.1:1", "\n    pay.example: http://127.0.0.1:1", " [pay.example: 'http://127.0.0.1:1']"} {
		var got []string
		commands := gateCommands
		commands.Table = func(line []string) (*chaos.Table, error) {
			got = line
			return gateCommands.Table(line)
		}
		_, err := gate.Read(writeGateFile(t, "table:\n  worker: w\n  publisher: p\n  mock:"+mock), commands)
		if err != nil || !slices.Contains(got, "pay.example=http://127.0.0.1:1") {
			t.Errorf("%q: got %q, %v", mock, got, err)
		}
	}
}

func TestADescriptionIsAMappingOfLists(t *testing.T) {
	var got []string
	commands := gateCommands
	commands.Table = func(line []string) (*chaos.Table, error) {
		got = line
		return gateCommands.Table(line)
	}
	const table = "table:\n  worker: w\n  publisher: p\n  describe:\n"
	_, err := gate.Read(writeGateFile(t, table+"    locks: []\n    end: [\"update jobs (a, b)\", delete jobs]\n    lease: 5m0s\n"), commands)
	for _, want := range []string{"locks=", "end=update jobs (a, b)", "end=delete jobs", "lease=5m0s"} {
		if err != nil || !slices.Contains(got, want) {
			t.Errorf("want %q, got %q, %v", want, got, err)
		}
	}
	if _, err := gate.Read(writeGateFile(t, table+"    leese: 5m\n"), commands); err == nil || !strings.Contains(err.Error(), "bookkeeping and lease") {
		t.Errorf("a misspelt key: %v", err)
	}
}

func TestTheHelpOfTheGateListsEveryKey(t *testing.T) {
	_, help, _ := simrun("help", "gate")
	help = strings.Join(strings.Fields(help), " ")
	for _, section := range []string{"tests", "stress", "chaos", "table", "scenarios", "search"} {
		_, _, stderr := simrun("gate", writeGateFile(t, section+": {misspelt: 1}"))
		_, keys, ok := strings.Cut(strings.Join(strings.Fields(stderr), " "), "the keys are ")
		if !ok || !strings.Contains(help, keys) {
			t.Errorf("the help lacks a key of %s: %s", section, stderr)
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
