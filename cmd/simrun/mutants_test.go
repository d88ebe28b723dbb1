//go:build fencepost_integration

package main

import (
	"context"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants/planting"
)

func TestSearchPassesIfASourceMutantSurvives(t *testing.T) {
	t.Parallel()
	report := t.TempDir()
	exit, out, stderr := simrun("explore", "--runs", "1", "--mutant", "head-left", "--save", t.TempDir(), "--report", report)
	if exit != exitHolds || stderr != "" || !strings.Contains(out, "1 runs") {
		t.Errorf("exit %d, %s\n%s", exit, stderr, out)
	}
	index := readFile(t, filepath.Join(report, "index.html"))
	for _, text := range []string{out, index, readFile(t, filepath.Join(report, "summary.md"))} {
		wantParts(t, text, "was planted in every run, and has survived")
	}
	wantParts(t, index, "<h1>The mutant head-left has survived.")
	wantNone(t, index, "Everything holds")
}

func TestSourceMutantsRequireACheckout(t *testing.T) {
	t.Chdir(t.TempDir())
	defer func(shared func(context.Context, io.Writer) (*planting.Program, func() error, error)) {
		campaign.BuildMutants = shared
	}(campaign.BuildMutants)
	campaign.BuildMutants = buildMutantsUnshared
	for _, args := range [][]string{
		{"mutants"}, {"mutants", "--only", "no-margin"}, {"explore", "--mutant", "no-margin"},
		{"replay", "run.txt", "--mutant", "no-margin"},
	} {
		exit, _, stderr := simrun(args...)
		if exit != exitUsage || !strings.Contains(stderr, "inside a checkout of github.com/fencepost-sim/fencepost") {
			t.Errorf("%q: exit %d, %s", args, exit, stderr)
		}
	}
	if exit, out, stderr := simrun("mutants", "--only", "publish-stores-nothing"); exit != exitHolds ||
		!strings.Contains(out, "1 of 1 killed") {
		t.Errorf("a mutant that changes commands: exit %d, %s", exit, stderr)
	}
}

func TestSearchFailuresAreReportedAndReproducible(t *testing.T) {
	t.Parallel()
	for _, mutant := range []string{"publish-stores-nothing", "retry-not-unique"} {
		t.Run(mutant, func(t *testing.T) {
			search := []string{"explore", "--runs", "20", "--seed", "3", "--mutant", mutant, "--save", t.TempDir()}
			report, assertions := t.TempDir(), filepath.Join(t.TempDir(), "sdk.jsonl")
			if mutant == "retry-not-unique" {
				search = append(search, "--report", report, "--assertions", assertions)
			}
			exit, out, stderr := simrun(search...)
			if exit != exitViolated || stderr != "" {
				t.Fatalf("exit %d, %s\n%s", exit, stderr, out)
			}
			if mutant == "retry-not-unique" {
				checkFailures(t, report)
				checkAssertions(t, assertions)
			}
			reproduce(t, out)
		})
	}
}
