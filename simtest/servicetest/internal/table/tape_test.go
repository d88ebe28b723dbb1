package table

// A tape has the runs without faults of one flow, so that a table can learn without a simulation.
// If the learner comes to ask for other runs, record them again:
//
//	go run ./cmd/simtest ./simtest/servicetest/internal/table -run Tape -update

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/gob"
	"fmt"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/player"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rows"
)

const tapeFile = "testdata/shop.gob.gz"

// tape has the observation of each probe, by its key.
type tape map[string]*observed.Observation

func keyOf(p *probe) string {
	key := fmt.Sprintln(p.Seed, p.Schedule, p.Shift, p.Holds, p.waits, p.goesOn, p.records.Calls)
	for _, a := range p.scene.Actions {
		key += fmt.Sprintln(a.Kind, a.When, a.Place())
	}
	return key
}

// shop returns the application of the tape, without its code. record_test.go has that.
func shop() Test {
	return Test{App: player.Application{
		Funcs:    map[string]func(context.Context, *simtest.Process) error{"api": nil},
		Flow:     func(context.Context, *http.Client) error { return nil },
		Recovery: 8 * time.Second,
	}}
}

// learnerOf returns a learner that plays the tape. edit may change each observation, or is nil.
func learnerOf(t *testing.T, test Test, edit func(*probe)) *learner {
	t.Helper()
	data, err := os.ReadFile(tapeFile)
	if err != nil {
		t.Fatal(err)
	}
	unzipped, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	var recorded tape
	if err := gob.NewDecoder(unzipped).Decode(&recorded); err != nil {
		t.Fatal(err)
	}
	l := &learner{Table: &Table{}, test: test}
	l.play = func(crashtable.Variation) error {
		seen, ok := recorded[keyOf(l.probe)]
		if !ok {
			t.Fatalf("the tape lacks this run; tape_test.go says how to record it:\n%s", keyOf(l.probe))
		}
		l.probe.Observation = new(*seen)
		if edit != nil {
			edit(l.probe)
		}
		return nil
	}
	return l
}

func learnFromTape(t *testing.T, test Test, edit func(*probe)) *Table {
	t.Helper()
	l := learnerOf(t, test, edit)
	if err := l.learn(rows.Workload{App: test.App}); err != nil {
		t.Fatal(err)
	}
	return l.Table
}

func scenesOf(table *Table) (names []string) {
	for _, e := range table.entries {
		names = append(names, e.Listed.Name)
	}
	return names
}
