package programs

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
)

func TestTheEndOfAProcessClosesAndUnlocksItsFiles(t *testing.T) {
	name := filepath.Join(t.TempDir(), "data")
	var opened []*os.File
	main := func() {
		file, _ := os.Create(name)
		opened = append(opened, file)
		fmt.Print(syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB))
		_, _ = syscall.Mmap(int(file.Fd()), 0, 1, syscall.PROT_READ, syscall.MAP_SHARED) // as bbolt does
		time.Sleep(time.Second)
		os.Exit(1)
	}
	report := once(t, simtest.Options{Limit: 4500 * time.Millisecond}, func(w *simtest.World) {
		w.Exec("a", simtest.Program{Main: main})
	})
	if len(opened) != 3 {
		t.Fatalf("%d incarnations", len(opened))
	}
	for i, file := range opened {
		if locked := report.Journal.Output[i].Text; locked != "<nil>" || file.Close() == nil {
			t.Errorf("incarnation %d left its file open, or could not lock it: %s", i+1, locked)
		}
	}
	if notes := report.NotSimulated; len(notes) != 1 || !strings.Contains(notes[0], "writes a file, at files_linux_test.go:19") {
		t.Errorf("got %q", notes)
	}
}
