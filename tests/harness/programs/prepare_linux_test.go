//go:build fencepost_integration

package programs

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

const preallocated = 32 << 20

// initializeData syncs nothing.
func initializeData() {
	time.Sleep(time.Minute)
	err := errors.Join(os.MkdirAll("/var/db", 0o750), os.WriteFile("/var/db/id", []byte(rand.Text()), 0o600),
		os.WriteFile("/var/db/log", []byte("head"), 0o600), os.Truncate("/var/db/log", preallocated),
		os.Link("/var/db/id", "/var/db/same"), os.Symlink("/var/db/id", "current"))
	if err != nil {
		panic(err)
	}
}

// useData panics unless it finds what initializeData has left. Then it adds a file.
func useData() {
	id, err := os.ReadFile("current")
	log, logErr := os.Stat("/var/db/log")
	first, firstErr := os.Stat("/var/db/id")
	second, secondErr := os.Stat("/var/db/same")
	if err := errors.Join(err, logErr, firstErr, secondErr); err != nil {
		panic(err)
	}
	age := time.Since(first.ModTime())
	if len(id) != 26 || string(id) == rand.Text() || log.Size() != preallocated || !os.SameFile(first, second) ||
		first.Mode() != 0o600 || age <= 0 || first.ModTime().Before(time.Date(2026, 1, 1, 0, 1, 0, 0, time.UTC)) {
		panic(fmt.Sprintf("id %q of mode %v and age %v, log of %d bytes", id, first.Mode(), age, log.Size()))
	}
	_ = os.WriteFile("note", id, 0o600)
}

func TestRunsStartFromPreparedDisks(t *testing.T) {
	twins.NeedRuntime(t)
	preparations := 0
	options := simtest.Options{Prepare: func(w *simtest.World) {
		preparations++
		w.Exec("db", simtest.Program{Main: initializeData})
	}}
	build := func(w *simtest.World) {
		_, stale := w.Disk("db").ReadFile("note")
		w.Exec("db", simtest.Program{Main: useData})
		w.Finally("the disk is fresh and sparse", func() error {
			var stat syscall.Stat_t
			if err := syscall.Stat(w.Disk("db").Path("/var/db/log"), &stat); err != nil || stat.Blocks*512 > preallocated/8 || stale == nil {
				return fmt.Errorf("%v, %d blocks, reading another run's note: %v", err, stat.Blocks, stale)
			}
			return nil
		})
	}
	t.Run("kept plans and the search share one preparation", func(t *testing.T) {
		t.Chdir(t.TempDir())
		folder := filepath.Join("testdata", "simtest", strings.ReplaceAll(t.Name(), "/", "-"))
		plan := "seed 3\nfault power-loss process=db point=file.write position=after span=1s\n"
		if err := errors.Join(os.MkdirAll(folder, 0o700), os.WriteFile(folder+"/a.txt", []byte(plan), 0o600)); err != nil {
			t.Fatal(err)
		}
		options := options
		options.Runs, options.ClockSkew = simtest.NoRuns, simtest.NoSkew
		if simtest.Check(t, options, build); preparations != 1 {
			t.Errorf("%d preparations", preparations)
		}
	})
	t.Run("a replay gets the same preparation", func(t *testing.T) {
		var ids []string
		for seed := range uint64(2) {
			options.Plan, options.Seed = "\n", seed+1
			if _, err := simtest.Explore(options, func(w *simtest.World) {
				id, _ := w.Disk("db").ReadFile("/var/db/id")
				ids = append(ids, string(id))
				w.Go("db", func(context.Context, *simtest.Process) error { return nil })
			}); err != nil {
				t.Fatal(err)
			}
		}
		if ids[0] == "" || ids[0] != ids[1] {
			t.Errorf("the IDs are %q", ids)
		}
	})
}
