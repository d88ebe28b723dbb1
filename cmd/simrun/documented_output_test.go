//go:build fencepost_integration

package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// These tests build the programs in the docs as written, and compare the output shown with the real
// output.

// TestDocumentedOutputMatchesTheCommands also fails for a text block that no test checks.
func TestDocumentedOutputMatchesTheCommands(t *testing.T) {
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	inFolders, err := filepath.Glob("../../docs/*/*.md")
	if err != nil {
		t.Fatal(err)
	}
	pages = append(pages, inFolders...)
	for _, page := range []string{
		"README.md", "CHANGELOG.md", "ARCHITECTURE.md", "TESTING.md", "scenarios/README.md", "properties/README.md",
		"internal/tables/crashtable/README.md", "internal/stress/README.md",
	} {
		pages = append(pages, "../../"+page)
	}
	command := regexp.MustCompile(`(?m)^(?:go run \./cmd/|go tool )?simrun (--scenario .*)\n\z`)
	compared := 0
	for _, page := range pages {
		before := documented.Block{}
		for _, b := range documented.Blocks(t, page) {
			if b.Language != "text" {
				before = b
				continue
			}
			_, planErr := faults.Parse(b.Text)
			_, servePlanErr := wire.ParseFaults(b.Text)
			ran := command.FindStringSubmatch(before.Text)
			switch {
			case planErr == nil, servePlanErr == nil:
			case strings.HasPrefix(b.Text, "no process has a data race"): // tested in tests/harness/races
			case strings.Contains(b.Text, "\nduring enqueue "), strings.HasPrefix(b.Text, "LOST: job-2"): // tested in examples/jobqueue
			case strings.HasPrefix(b.Text, "gone: "), strings.HasPrefix(b.Text, "without a fault:"): // tested in cmd/simtest
			case strings.HasPrefix(b.Text, "finding "): // tested in examples/shop and tests/harness/deploys
			case strings.Contains(b.Text, "\napprove "):
				if err := new(outcome.Approvals).Parse(b.Text); err != nil {
					t.Errorf("%s: %v", page, err)
				}
			case strings.Contains(b.Text, "\nbefore the effect "): // tested in examples/webhook
			case strings.Contains(b.Text, "api.stripe.com"): // tested in table_calls_test.go
			case isOfFlakyExample(b): // tested in stress_documented_test.go
			case strings.HasPrefix(b.Text, "ACL "): // tested in package redisstore
			case strings.HasPrefix(b.Text, "serving the MongoDB model on "):
				uri, _ := startServer(t)
				b.ExpectIn(t, "serving the MongoDB model on "+regexp.MustCompile(`:\d+/`).ReplaceAllString(uri, ":27027/"))
			case ran != nil:
				exit, out, stderr := simrun(shellWords(ran[1])...)
				if exit != exitHolds {
					t.Errorf("%s: exit %d, %s", ran[1], exit, stderr)
				}
				b.ExpectIn(t, out)
				compared++
			case before.Language == "go": // a program, which the next test runs
			default:
				t.Errorf("%s shows text that no test compares:\n%s", b.Page, b.Text)
			}
		}
	}
	if compared == 0 {
		t.Error("no output was compared")
	}
}

// crashRow matches a row of the README's crash table: its scenario, attempts and charges.
var crashRow = regexp.MustCompile("(?m)^\\| `([a-z-]+)` \\|.*\\| (\\d) \\| \\**(\\d)\\** \\|$")

func TestTheCrashTableOfTheREADMEMatchesItsScenarios(t *testing.T) {
	listed := map[string]bool{}
	for _, row := range crashRow.FindAllStringSubmatch(readFile(t, "../../README.md"), -1) {
		name, attempts, charges := row[1], row[2], row[3]
		listed[name] = true
		exit, out, stderr := simrun("--scenario", name)
		if exit != exitHolds {
			t.Errorf("%s: exit %d, %s", name, exit, stderr)
		}
		wantParts(t, out, "side effects: "+charges+",", " "+attempts+" success, delivery: success")
	}
	for _, scenario := range scenarios.All {
		if scenario.Row != nil && !listed[scenario.Name] {
			t.Errorf("the README's crash table lacks %s", scenario.Name)
		}
	}
}

// TestProgramsOfThePageFailAsDocumented builds the packages that a reader copies from the page, and
// runs their tests.
func TestProgramsOfThePageFailAsDocumented(t *testing.T) {
	long.Only(t)
	t.Parallel()
	folder := t.TempDir()
	program := map[string]string{} // the overlay: virtual path to real path
	shown := 0
	for _, b := range documented.Blocks(t, "../../docs/guide/invariants.md") {
		switch {
		case strings.HasPrefix(b.Text, "package "):
			addSource(t, program, b.Text)
		case b.Language == "text":
			b.ExpectIn(t, runFailingTests(t, folder, program))
			program = map[string]string{}
			shown++
		}
	}
	if shown == 0 {
		t.Error("the page shows no output")
	}
}

func TestTheFirstProgramOfTheGuideChargesTwice(t *testing.T) {
	t.Parallel()
	program := map[string]string{}
	blocks := documented.Blocks(t, "../../docs/guide/concepts.md")
	for _, b := range blocks {
		if strings.HasPrefix(b.Text, "package ") {
			addSource(t, program, b.Text)
		}
	}
	out := runFailingTests(t, t.TempDir(), program)
	if !strings.Contains(out, "violated: no order is charged twice") {
		t.Error(out)
	}
	for _, b := range blocks {
		if b.Language == "text" {
			b.ExpectIn(t, out)
		}
	}
}

// repository returns the root without symbolic links. The go command compares the paths of an
// overlay as text, so they and its folder must be spelled alike.
func repository(t *testing.T) string {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err == nil {
		root, err = filepath.EvalSymlinks(root)
	}
	if err != nil {
		t.Fatal(err)
	}
	return root
}

// addSource adds a file to the overlay of a program.
func addSource(t *testing.T, program map[string]string, text string) {
	t.Helper()
	name := "program.go"
	if strings.Contains(text, "*testing.T") {
		name = "program_test.go"
	}
	path := filepath.Join(repository(t), "docs/program", name)
	program[path] = filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(program[path], []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// runFailingTests runs a program's tests, which must fail, and returns their output.
func runFailingTests(t *testing.T, folder string, program map[string]string) string {
	t.Helper()
	build, err := overlay.Compile(t.Context(), program) // with the runtime, as a reader gets it
	if err != nil {
		t.Fatal(err)
	}
	index, err := json.Marshal(map[string]any{"Replace": program})
	if err != nil {
		t.Fatal(err)
	}
	files, binary := filepath.Join(folder, "overlay.json"), filepath.Join(folder, "program.test")
	if err := os.WriteFile(files, index, 0o600); err != nil {
		t.Fatal(err)
	}
	build.Args = append(build.Args, "-ldflags=-w", "-overlay", files, "-o", binary, "./docs/program")
	build.Dir = repository(t)
	build.Env = append(build.Env, "PWD="+build.Dir)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	run := exec.Command(binary)
	run.Dir = folder
	run.Env = append(os.Environ(), "FENCEPOST_BUDGET=5m") // independent of machine load
	out, err := run.CombinedOutput()
	if err == nil {
		t.Fatalf("the test passes, and the page shows how it fails:\n%s", out)
	}
	return string(out)
}
