//go:build fencepost_integration

package localmongo

import (
	"errors"
	"fmt"
	"net"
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

func TestAMemberWhosePortIsTakenStartsOnAnother(t *testing.T) {
	mongod, err := Find()
	if err != nil {
		t.Skipf("SKIP: %v", err)
	}
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	// The first start gets the taken port in place of its own.
	program := filepath.Join(t.TempDir(), "mongod")
	script := fmt.Sprintf(`#!/bin/sh
[ -e "$0.started" ] && exec %[1]q "$@"
touch "$0.started"
shift 4
exec %[1]q --bind_ip 127.0.0.1 --port %[2]d "$@"`, mongod, taken.Addr().(*net.TCPAddr).Port)
	if err := os.WriteFile(program, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv(ProgramVariable, program)
	if _, err := ForTest(t, Config{Members: 1}).Primary(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestAStartGivesUpWhenEveryPortIsTaken(t *testing.T) {
	program := filepath.Join(t.TempDir(), "mongod")
	t.Setenv(ProgramVariable, program)
	script := "#!/bin/sh\necho >>\"$0.starts\"; echo Address already in use; exit 48"
	if err := os.WriteFile(program, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	_, err := Start(t.Context(), Config{})
	starts, _ := os.ReadFile(program + ".starts")
	if err == nil || !strings.Contains(err.Error(), "already in use") || len(starts) != maxPorts {
		t.Errorf("after %d starts: %v", len(starts), err)
	}
}
