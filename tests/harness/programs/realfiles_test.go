//go:build fencepost_integration

package programs

// The path of systems on which files are not simulated.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

func withRealFiles(t *testing.T) {
	twins.NeedRuntime(t)
	before := simos.SimulatesFiles
	simos.SimulatesFiles = false
	t.Cleanup(func() { simos.SimulatesFiles = before })
}

func TestAProgramStopsBeforeItChangesARealFile(t *testing.T) {
	withRealFiles(t)
	folder := t.TempDir()
	old, other := filepath.Join(folder, "old"), filepath.Join(folder, "new")
	if err := os.WriteFile(old, []byte("kept"), 0o600); err != nil {
		t.Fatal(err)
	}
	inRoot := func(change func(*os.Root) error) func() error {
		return func() error {
			root, err := os.OpenRoot(folder)
			if err != nil {
				return err
			}
			return change(root)
		}
	}
	for name, change := range map[string]func() error{
		"WriteFile":      func() error { return os.WriteFile(old, nil, 0o600) },
		"OpenFile":       func() error { _, err := os.OpenFile(other, os.O_CREATE, 0o600); return err },
		"MkdirAll":       func() error { return os.MkdirAll(other, 0o700) },
		"Rename":         func() error { return os.Rename(old, other) },
		"Remove":         func() error { return os.Remove(old) },
		"RemoveAll":      func() error { return os.RemoveAll(folder) },
		"Truncate":       func() error { return os.Truncate(old, 0) },
		"Symlink":        func() error { return os.Symlink(old, other) },
		"Chmod":          func() error { return os.Chmod(old, 0) },
		"Chtimes":        func() error { return os.Chtimes(old, time.Now(), time.Now()) },
		"Root.WriteFile": inRoot(func(r *os.Root) error { return r.WriteFile("old", nil, 0o600) }),
		"Root.Rename":    inRoot(func(r *os.Root) error { return r.Rename("old", "new") }),
	} {
		returned := false
		_, err := simtest.Explore(simtest.Options{Plan: "\n"}, func(w *simtest.World) {
			w.Exec("app", simtest.Program{Main: func() { _, returned = change(), true }})
		})
		if text := fmt.Sprint(err); returned || !errors.Is(err, simtest.ErrInvalid) ||
			!strings.Contains(text, "at realfiles_test.go:") || !strings.Contains(text, "docker run") {
			t.Errorf("%s: returned: %t; %v", name, returned, err)
		}
	}
	once(t, simtest.Options{}, func(w *simtest.World) {
		w.Exec("reader", simtest.Program{Main: func() {
			if text, err := os.ReadFile(old); string(text) != "kept" {
				t.Errorf("read %q, %v", text, err)
			}
		}})
	})
}

func TestAProcessMayChangeRealFilesAndIsTold(t *testing.T) {
	withRealFiles(t)
	report, err := simtest.Explore(simtest.Options{Runs: simtest.NoRuns}, func(w *simtest.World) {
		w.Never("unused")
		path := w.Disk("a").Path("state")
		w.Go("a", func(context.Context, *simtest.Process) error { return os.WriteFile(path, []byte("x"), 0o600) })
	})
	if err != nil {
		t.Fatal(err)
	}
	if notes := fmt.Sprint(report.NotSimulated); len(report.Failures) > 0 || !strings.Contains(notes, "storage went untested") ||
		report.Tried[faults.PowerLoss] > 0 || report.NotTried[faults.PowerLoss] == "" {
		t.Errorf("%+v", report)
	}
}
