package simtest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

func TestBreakStopsOnceBeforeItsStep(t *testing.T) {
	var world *World
	build := func(w *World) {
		world = w
		jobs := w.AtMostOnce("once")
		w.Go("a", func(_ context.Context, p *Process) error {
			jobs.Did(p, "job")
			time.Sleep(time.Second)
			p.Note("here")
			jobs.Did(p, "job")
			return nil
		})
	}
	isNote := func(e journal.Event) bool {
		remark, is := e.Data.(*journal.Remark)
		return is && remark.Text == "here"
	}
	given := Options{Plan: "\n"}
	plain, err := Explore(given, build)
	if err != nil {
		t.Fatal(err)
	}
	step := plain.Journal.Events[slices.IndexFunc(plain.Journal.Events, isNote)].Step

	defer func(before func(int)) { *breakStep, onBreak = 0, before }(onBreak)
	var stops []int
	*breakStep, onBreak = uint(step), func(at int) {
		if stops = append(stops, at); slices.ContainsFunc(world.Journal().Events, isNote) {
			t.Error("the step had begun")
		}
	}
	stopped, err := Explore(given, build)
	if err != nil {
		t.Fatal(err)
	}
	Describe(&stopped.Failures[0])
	if !slices.Equal(stops, []int{step}) || stopped.Journal.Hash() != plain.Journal.Hash() {
		t.Errorf("stopped at %v, want only at %d and the same journal", stops, step)
	}

	if _, err := Explore(Options{}, build); !errors.Is(err, errBreakWithoutPlan) {
		t.Errorf("in a search: %v", err)
	}
	*breakStep = 1_000_000
	if _, err := Explore(given, build); err == nil || !strings.Contains(err.Error(), "was not reached") {
		t.Errorf("after the last step: %v", err)
	}
}
