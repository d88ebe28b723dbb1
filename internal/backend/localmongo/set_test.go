package localmongo

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAKilledPrimaryIsReplacedAndRejoins(t *testing.T) {
	set := ForTest(t, Config{Members: 3})
	old, err := set.Primary(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := old.Kill(); err != nil {
		t.Fatal(err)
	}
	if next, err := set.Primary(t.Context()); err != nil || next == old {
		t.Fatalf("no new primary: %v", err)
	}
	if err := errors.Join(old.Restart(), set.Ready(t.Context())); err != nil {
		t.Fatal(err)
	}
}

func TestAFailedStartNamesTheCause(t *testing.T) {
	program := filepath.Join(t.TempDir(), "mongod")
	t.Setenv(ProgramVariable, program)
	_, err := Start(t.Context(), Config{})
	if !errors.Is(err, ErrNotInstalled) || !strings.Contains(err.Error(), "micromamba create") {
		t.Errorf("without mongod: %v", err)
	}
	if err := os.WriteFile(program, []byte("#!/bin/sh\necho needs AVX; exit 1"), 0o700); err != nil {
		t.Fatal(err)
	}
	_, err = Start(t.Context(), Config{})
	if err == nil || !strings.Contains(err.Error(), "needs AVX") {
		t.Errorf("with a mongod that exits: %v", err)
	}
}
