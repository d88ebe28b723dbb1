//go:build unix

package helper_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/backend/container/helper"
)

// withGo puts a script in place of the go command, and leaves the module. .ci/containers runs the
// real program.
func withGo(t *testing.T, script string) {
	folder := t.TempDir()
	if err := os.WriteFile(filepath.Join(folder, "go"), []byte("#!/bin/sh\n"+script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", folder)
	t.Chdir(folder)
}

func TestTheContainerLastsUntilItIsRemoved(t *testing.T) {
	withGo(t, `test -f ../serve/main.go && echo "mongodb://$3"; read -r _; echo cannot remove it >&2; exit 1`)
	uri, remove, err := helper.Start(t.Context(), "image")
	if err != nil || uri != "mongodb://image" {
		t.Fatalf("got %q, %v", uri, err)
	}
	if err := remove(); err == nil || !strings.Contains(err.Error(), "cannot remove it") {
		t.Errorf("got %v", err)
	}
}

func TestAMissingDockerIsToldFromAFailedStart(t *testing.T) {
	for script, noDocker := range map[string]bool{"echo the reason": true, "echo the reason >&2; exit 1": false} {
		withGo(t, script)
		_, _, err := helper.Start(t.Context(), "")
		if _, ok := errors.AsType[helper.NoDockerError](err); ok != noDocker || err == nil || !strings.Contains(err.Error(), "the reason") {
			t.Errorf("%s: got %v", script, err)
		}
	}
}
