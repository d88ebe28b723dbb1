//go:build fencepost_integration

package main

import (
	"strings"
	"testing"
)

func TestMutateRejectsInvalidArguments(t *testing.T) {
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"--budget", "0s"}, "must be a positive duration"},
		{[]string{"--least", "101"}, "must be a whole number from 0 to 100"},
		{[]string{"--only", "nonsense", "../../engine/store"}, `has "nonsense" in its name; give `},
		{[]string{"fmt"}, "fmt is not in the module of the current folder"},
		{[]string{"--equivalent", "nowhere", "../../engine/store"}, "--equivalent: open nowhere"},
	} {
		exit, _, stderr := simrun(append([]string{"mutate"}, c.args...)...)
		if exit != exitUsage || !strings.Contains(stderr, c.want) {
			t.Errorf("%q: exit %d, %s; want %s", c.args, exit, stderr, c.want)
		}
	}
	if exit, out, _ := simrun("mutate", "--help"); exit != exitHolds || !strings.Contains(out, "simrun mutate") {
		t.Errorf("--help: exit %d", exit)
	}
}
