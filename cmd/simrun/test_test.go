//go:build fencepost_integration

package main

import (
	"strings"
	"testing"
)

func TestTestChangesItsFolderFirst(t *testing.T) {
	inReleasedModule(t, "e135b990")
	t.Chdir("testdata")
	if exit, _, stderr := simrun("test", "-C=missing"); exit == exitHolds || !strings.Contains(stderr, "-C: chdir missing") {
		t.Errorf("exit %d, %s", exit, stderr)
	}
	if exit, out, stderr := simrun("test", "-C", "..", "-run", "ErrorPathOfFile"); exit != exitHolds || !strings.Contains(out, "example.com/kept") {
		t.Errorf("exit %d, %s%s", exit, out, stderr)
	}
}
