package excuses

// These tests expect a check of memory to fail, so what it reports is no failure of theirs.

import (
	"testing"
)

func waste() { buffer = make([]byte, 64) }

var checked = make(chan bool)

func TestMemoryIsCheckedOnAFake(t *testing.T) {
	if t.Name() == "" {
		if testing.AllocsPerRun(10, waste) > 0 {
			t.Fail()
		}
		checked <- true
		return
	}
	fake := new(testing.T)
	go TestMemoryIsCheckedOnAFake(fake)
	<-checked
	if !isCounted() && !fake.Failed() {
		t.Error("the check has passed")
	}
}

func wantNoAllocation(t *testing.T) {
	if testing.AllocsPerRun(10, waste) > 0 {
		t.FailNow()
	}
}

func TestMemoryIsCheckedInTestsOfItsOwn(t *testing.T) {
	all := func(_, _ string) (bool, error) { return true, nil }
	passed := testing.RunTests(all, []testing.InternalTest{{Name: t.Name(), F: wantNoAllocation}})
	if !isCounted() && passed {
		t.Error("the check has passed")
	}
}

func TestRaceAfterANamedSubtestThatMeasures(t *testing.T) {
	t.Run("bound", wantFewAllocations)
	wantCounted(t)
}

func wantFewAllocations(t *testing.T) {
	if allocations() > 5 {
		t.Fatal("too many allocations")
	}
}

func TestRaceWhoseMessageHasAFigure(t *testing.T) {
	stats := memory()
	if !isCounted() {
		t.Errorf("the job is not counted, with %d bytes in use", stats.HeapAlloc)
	}
}
