package exporter

import (
	"context"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
)

func TestMain(m *testing.M) { simtest.Main(m) }

// The exporter's goroutine lasts as long as its process, as those of the infrastructure may.
func TestExporterIsNoLeak(t *testing.T) {
	simtest.Check(t, simtest.Options{Plan: "\n"}, func(w *simtest.World) {
		w.NoLeaks()
		w.Go("a", func(context.Context, *simtest.Process) error {
			spans := make(chan string)
			go func() {
				for range spans {
				}
			}()
			spans <- "start"
			return nil
		})
	})
}
