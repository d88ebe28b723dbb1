package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/museum"
)

func TestAnExhibitHasItsPage(t *testing.T) {
	folder := t.TempDir()
	if exit, _, stderr := simrun("museum", "river-1302", "--report", folder); exit != exitHolds {
		t.Fatal(stderr)
	}
	page, err := os.ReadFile(filepath.Join(folder, "index.html"))
	if err != nil || !strings.Contains(string(page), "job-2 was completed, and becomes available.") {
		t.Errorf("%.300s, %v", page, err)
	}
	if exit, _, stderr := simrun("museum", "--report", folder); exit != exitUsage || !strings.Contains(stderr, "needs the name") {
		t.Errorf("exit %d, %s", exit, stderr)
	}
}

func TestTheMuseumShowsBothTwinsOfEveryExhibit(t *testing.T) {
	exit, out, stderr := simrun("museum")
	if exit != exitHolds || stderr != "" || strings.Contains(out, "UNEXPECTED") {
		t.Errorf("exit %d, %s\n%s", exit, stderr, out)
	}
	for _, e := range museum.Exhibits {
		if !strings.Contains(out, e.Name) || !strings.Contains(out, e.Source) {
			t.Errorf("no %s in\n%s", e.Name, out)
		}
	}
}

func TestExhibitTimelineEndsAtTheViolation(t *testing.T) {
	exit, out, _ := simrun("museum", "river-1302")
	lines := strings.Split(out, "\n")
	for _, want := range []string{
		"✗ FAULT: stall", "rescuer     job-2: state available", "faulty   violated with seed 1",
		"museum river-1302 --seed 1",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
	if exit != exitHolds || len(lines) > 40 {
		t.Errorf("exit %d, %d lines", exit, len(lines))
	}
}

func TestTheFixedTwinUnderManySeedsAsJSON(t *testing.T) {
	exit, out, _ := simrun("museum", "sidekiq-4611", "--fixed", "--runs", "20", "--seed", "5", "--json")
	var s campaign.ExhibitResult
	if err := json.Unmarshal([]byte(out), &s); err != nil || exit != exitHolds || s.Runs != 20 || !s.Fixed ||
		!s.AsExpected || s.Broken != "" || s.Finished == 0 {
		t.Errorf("exit %d, %v\n%s", exit, err, out)
	}
}

func TestInvalidMuseumArgumentsAreExplained(t *testing.T) {
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"museum", "mona-lisa"}, "mona-lisa"},
		{[]string{"museum", "mona-lisa"}, "solid-queue-589"},
		{[]string{"museum", "river-1302", "--runs", "0"}, "1 to 1000000"},
		{[]string{"museum", "river-1302", "--seed", "-1"}, "0 to 18446744073709551615"},
		{[]string{"museum", "a", "b"}, "takes one name"},
	} {
		if exit, _, stderr := simrun(c.args...); exit != exitUsage || !strings.Contains(stderr, c.want) {
			t.Errorf("%v: exit %d, %s", c.args, exit, stderr)
		}
	}
}
