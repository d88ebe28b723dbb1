package main

import (
	"net/http"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
)

func world(w *simtest.World) {
	wrong := w.Never("each run has its own file")
	w.Serve("log.example", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/0" || len(r.URL.Path) > len("/9") {
			wrong.Saw(nil, r.URL.Path)
		}
	}))
	w.Exec("app", simtest.Program{Main: main, Args: []string{w.Disk("app").Path("starts")}})
}

func TestEachRunHasItsOwnFile(t *testing.T) { simtest.Check(t, simtest.Options{}, world) }

func TestNoPowerLossCounts(t *testing.T) {
	report, err := simtest.Explore(simtest.Options{}, world)
	if err != nil || report.Tried[faults.PowerLoss] > 0 || report.NotTried[faults.PowerLoss] != "the files are real" {
		t.Errorf("%+v, %v", report, err)
	}
}

func TestMain(m *testing.M) { simtest.Main(m) }
