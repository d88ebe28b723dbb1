//go:build fencepost_integration

package programs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
)

// afterPowerLoss runs a function, cuts the power, and returns the disk's files with their content.
func afterPowerLoss(t *testing.T, plan string, outcome int, run func() error) string {
	t.Helper()
	var files []string
	plan += fmt.Sprintf("\nfault power-loss process=a point=time.1s count=%d", outcome)
	once(t, simtest.Options{Plan: plan}, func(w *simtest.World) {
		disk := w.Disk("a")
		disk.WriteFile("old", []byte("old"))
		w.Exec("a", simtest.Program{Main: func() {
			if err := run(); err != nil {
				files = append(files, err.Error())
			}
			time.Sleep(time.Minute)
		}})
		w.Finally("the disk is readable", func() error {
			return fs.WalkDir(os.DirFS(disk.Path(".")), ".", func(name string, entry fs.DirEntry, err error) error {
				if err == nil && !entry.IsDir() {
					content, _ := disk.ReadFile(name)
					files = append(files, name+"="+string(content))
				}
				return err
			})
		})
	})
	return strings.Join(files, " ")
}

func create(name, text string) error { return os.WriteFile(name, []byte(text), 0o600) }

func storeThroughMapping() error {
	file, err := os.OpenFile("old", os.O_RDWR, 0)
	if err != nil {
		return err
	}
	memory, err := syscall.Mmap(int(file.Fd()), 0, 3, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		return err
	}
	memory[0] = 'O'
	err = file.Sync()
	memory[1] = 'L'
	return err
}

func TestWhatAPowerLossLeaves(t *testing.T) {
	for _, c := range []struct {
		name, plan     string
		run            func() error
		nothing, names string // if nothing survives, and if the names do
	}{
		{"a new file", "", func() error { return create("new", "x") }, "old=old", "new= old=old"},
		{"a synced new file in a new folder", "", func() error {
			return errors.Join(os.Mkdir("d", 0o700), create("d/new", "x"), syncPath("d/new"))
		}, "d/new=x old=old", "d/new=x old=old"},
		{"a synced folder", "", func() error { return errors.Join(create("new", "x"), syncPath(".")) }, "new= old=old", "new= old=old"},
		{"a removal", "", func() error { return os.Remove("old") }, "old=old", ""},
		{"a removal and a new file", "", func() error { return errors.Join(os.Remove("old"), create("old", "x")) }, "old=old", "old="},
		{"a rename over a file", "", func() error {
			return errors.Join(create("new", "x"), syncPath("new"), os.Rename("new", "old"))
		}, "new=x old=old", "old=x"},
		{"a renamed folder", "", func() error {
			return errors.Join(os.Mkdir("d", 0o700), os.Rename("old", "d/old"), os.Rename("d", "e"), os.RemoveAll("e"))
		}, "old=old", ""},
		{"a truncation", "", func() error { return os.Truncate("old", 1) }, "old=old", "old=o"},
		{"a synchronous write", "", func() error {
			file, _ := os.OpenFile("old", os.O_WRONLY|os.O_APPEND|os.O_SYNC, 0)
			_, err := file.WriteString("er")
			return err
		}, "old=older", "old=older"},
		{"a sync of everything", "", func() error {
			defer syscall.Sync()
			return errors.Join(create("new", "x"), os.Remove("old"))
		}, "new=x", "new=x"},
		{"a store through a mapping", "", storeThroughMapping, "old=Old", "old=Old"},
		{"a repeated sync", "fault io-error point=file.sync", func() error {
			_ = errors.Join(create("old", "xy"), syncPath("old"))
			return syncPath("old")
		}, "old=\x00\x00", "old=\x00\x00"},
	} {
		for outcome, want := range []string{c.nothing, c.names} {
			if got := afterPowerLoss(t, c.plan, outcome, c.run); got != want {
				t.Errorf("%s, outcome %d: got %q, want %q", c.name, outcome, got, want)
			}
		}
	}
}
