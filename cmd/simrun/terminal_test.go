package main

import (
	"strings"
	"testing"
)

func TestQuietSaysNothingIfEverythingHolds(t *testing.T) {
	if exit, out, problems := simrun("--scenario", "no-faults", "--quiet"); exit != exitHolds || out+problems != "" {
		t.Errorf("exit %d, %s, %s", exit, out, problems)
	}
	exit, out, _ := simrun("explore", "--quiet", "--runs", "20", "--seed", "3", "--mutant", "publish-stores-nothing", "--save", t.TempDir())
	if exit != exitViolated || !strings.Contains(out, "FAIL") {
		t.Errorf("exit %d, %s", exit, out)
	}
	if exit, _, problems := simrun("list", "--quiet"); exit != exitUsage || !strings.Contains(problems, "--quiet") {
		t.Errorf("exit %d, %s", exit, problems)
	}
}
