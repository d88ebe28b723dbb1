//go:build fencepost_integration && (linux || darwin)

package testmain

// The other tests start their own binary, which then runs the tests of this file.

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
)

// These variables are set only for the inner test binary.
var (
	folder  = os.Getenv("INNER_FOLDER")  // has the fixture and the log of TestMain
	address = os.Getenv("INNER_ADDRESS") // if set, TestMain listens there before simtest.Setup
)

func TestMain(m *testing.M) {
	if folder == "" {
		simtest.Main(m)
	}
	record("setup")
	if address != "" {
		stub, err := net.Listen("tcp", address)
		must(err)
		defer stub.Close()
	}
	if os.Getenv("INNER_NOT_EXECUTABLE") != "" {
		must(os.Chmod(os.Args[0], 0o600))
	}
	simtest.Setup()
	must(os.WriteFile(fixture(), nil, 0o600))
	before := temporaryFiles()
	m.Run()
	if after := temporaryFiles(); !slices.Equal(before, after) {
		record(fmt.Sprint("leaked", after))
	}
	must(os.Remove(fixture()))
	record("teardown")
}

// temporaryFiles serves a check for leaked files, as some suites have one.
func temporaryFiles() []string {
	names, err := filepath.Glob(filepath.Join(os.TempDir(), "*"))
	must(err)
	return names
}

func fixture() string { return filepath.Join(folder, "fixture") }

func record(event string) {
	file, err := os.OpenFile(filepath.Join(folder, "log"), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	must(err)
	_, err = fmt.Fprint(file, event, " ")
	must(errors.Join(err, file.Close()))
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// inner runs the body of a test only in the inner binary.
func inner(body func()) {
	if folder != "" {
		body()
	}
}

// starts returns a deterministic world whose process starts that many goroutines.
func starts(goroutines int, verdict error) func(*simtest.World) {
	return func(w *simtest.World) {
		w.Go("app", func(context.Context, *simtest.Process) error {
			var group sync.WaitGroup
			for range goroutines {
				group.Go(func() {})
			}
			group.Wait()
			return nil
		})
		w.Finally("it ends well", func() error { return verdict })
	}
}

var few = simtest.Options{Runs: 2}

func TestInnerFillsFixture(*testing.T) {
	inner(func() { must(os.WriteFile(fixture(), []byte("filled"), 0o600)) })
}

func TestInnerPasses(t *testing.T) {
	inner(func() { simtest.Check(t, few, starts(2, nil)) })
}

func TestInnerFails(t *testing.T) {
	inner(func() { simtest.Check(t, few, starts(2, errors.New("a bug"))) })
}

func failsInOneOrder(t *testing.T) {
	order := make(chan int, 2)
	go func() { order <- 1 }()
	go func() { order <- 2 }()
	if <-order == 2 {
		t.Error("a bug")
	}
}

func TestInnerFailsUnderStress(t *testing.T) {
	inner(func() { simtest.Stress(t, failsInOneOrder) })
}

func TestInnerHasAFatalError(t *testing.T) {
	inner(func() {
		t.Chdir(t.TempDir())
		simtest.Check(t, few, func(w *simtest.World) {
			w.Finally("it ends", func() error { return nil })
			w.Go("app", func(context.Context, *simtest.Process) error {
				var missing func()
				go missing()
				return nil
			})
		})
	})
}

// Each process meets the table in another order, as if it were a map.
func TestInnerTable(t *testing.T) {
	inner(func() {
		events, err := os.ReadFile(filepath.Join(folder, "log"))
		must(err)
		table := []int{1, 2, 3}
		if string(events) != "setup " {
			table = []int{3, 1, 2}
		}
		for _, goroutines := range table {
			var verdict error
			if goroutines == 3 {
				verdict = errors.New("a bug")
			}
			simtest.Check(t, few, starts(goroutines, verdict))
		}
	})
}

func TestInnerUsesFixture(t *testing.T) {
	inner(func() {
		if content, err := os.ReadFile(fixture()); string(content) != "filled" {
			t.Errorf("the fixture is %q: %v", content, err)
		}
	})
}

func TestInnerIsInItsFolder(t *testing.T) {
	if _, err := os.Stat("inner_test.go"); err != nil {
		t.Error(err)
	}
}
