package main

import (
	"strings"
	"testing"
)

func TestQuietPrintsOnlyOnFailure(t *testing.T) {
	if exit, out, stderr := simrun("--scenario", "no-faults", "--quiet"); exit != exitHolds || out+stderr != "" {
		t.Errorf("exit %d, %s, %s", exit, out, stderr)
	}
	exit, out, _ := simrun("explore", "--quiet", "--runs", "20", "--seed", "3", "--mutant", "publish-stores-nothing", "--save", t.TempDir())
	if exit != exitViolated || !strings.Contains(out, "FAIL") {
		t.Errorf("exit %d, %s", exit, out)
	}
	if exit, _, stderr := simrun("list", "--quiet"); exit != exitUsage || !strings.Contains(stderr, "--quiet") {
		t.Errorf("exit %d, %s", exit, stderr)
	}
}
