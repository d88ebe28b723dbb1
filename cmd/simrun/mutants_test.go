package main

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/properties/mutants/planting"
)

func TestAMutantOfTheSourceThatNoRunShowsEndsWell(t *testing.T) {
	t.Parallel()
	exit, out, problems := simrun("explore", "--runs", "1", "--mutant", "head-left", "--save", t.TempDir())
	if exit != exitHolds || problems != "" || !strings.Contains(out, "1 runs") {
		t.Errorf("exit %d, %s\n%s", exit, problems, out)
	}
}

func TestMutantsOfTheSourceSayOutsideOfACheckoutWhatTheyNeed(t *testing.T) {
	t.Chdir(t.TempDir())
	defer func(shared func(context.Context, io.Writer) (*planting.Program, func() error, error)) {
		campaign.BuildMutants = shared
	}(campaign.BuildMutants)
	campaign.BuildMutants = buildAnew
	for _, args := range [][]string{
		{"mutants"}, {"mutants", "--only", "no-margin"}, {"explore", "--mutant", "no-margin"}, {"replay", "run.txt", "--mutant", "no-margin"},
	} {
		exit, _, problems := simrun(args...)
		if exit != exitUsage || !strings.Contains(problems, "inside a checkout of github.com/fencepost-sim/fencepost") {
			t.Errorf("%q: exit %d, %s", args, exit, problems)
		}
	}
	if exit, out, problems := simrun("mutants", "--only", "publish-stores-nothing"); exit != exitHolds || !strings.Contains(out, "1 of 1 killed") {
		t.Errorf("a mutant that changes commands: exit %d, %s", exit, problems)
	}
}
