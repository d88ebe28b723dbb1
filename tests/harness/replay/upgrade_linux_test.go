//go:build fencepost_integration

package replay

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

var records = flag.Bool("record", false, "TestUpgrade only runs its applications, for tests/stored/record.sh")

// The one step of the changelog turns an application's stored files into those of a passing test,
// and loses none of their lines.
func TestUpgrade(t *testing.T) {
	for name, open := range map[string]func(*simtest.World) servicetest.Service{
		"hotel": openHotel, "board": openBoard, "theatre": openTheatre("plain repeats"),
	} {
		t.Run(name, func(t *testing.T) {
			if *records {
				servicetest.Check(t, tableOnly, open)
				return
			}
			stored, _ := filepath.Glob("../../stored/testdata/*/applications*/TestUpgrade-" + name) // the pattern is valid
			if len(stored) == 0 {
				t.Fatal("no files are stored")
			}
			for _, folder := range stored {
				upgrade(t, folder, open)
			}
		})
	}
}

func upgrade(t *testing.T, stored string, open func(*simtest.World) servicetest.Service) {
	own := filepath.Join("testdata/simtest", filepath.Base(stored))
	defer os.RemoveAll(own)
	if err := os.CopyFS(own, os.DirFS(stored)); err != nil {
		t.Fatal(err)
	}
	approved := func() string {
		text, err := os.ReadFile(filepath.Join(own, "approved"))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	before := approved()
	t.Setenv("FENCEPOST_FRESH_REPLAY", "off") // another process would see the file of a later step
	t.Setenv("FENCEPOST_APPROVE", "known")
	servicetest.Check(&recorder{TB: t}, tableOnly, open)
	for line := range strings.Lines(before) {
		if !strings.Contains(approved(), line) {
			t.Errorf("%s has lost the line %q", stored, line)
		}
	}
	t.Setenv("FENCEPOST_APPROVE", "")
	servicetest.Check(t, tableOnly, open)
}
