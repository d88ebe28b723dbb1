package scene

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/history"
)

func TestAStretchHasItsStartAndTheReadsBeforeItsEnd(t *testing.T) {
	s := Stretch{From: history.Place{Step: 1, Read: 1}, To: history.Place{Step: 3}}
	for place, want := range map[history.Place]bool{
		{Step: 1}: false, {Step: 1, Read: 1}: true, {Step: 2}: true, {Step: 2, Read: 9}: true, {Step: 3}: false,
	} {
		if s.Has(place) != want {
			t.Errorf("%v: want %t", place, want)
		}
	}
}

func TestOnlySendsCountAsSteps(t *testing.T) {
	if got := (Actions{{Step: 2}, {Step: 0}, {Kind: End, Step: 7}}).Steps(); got != 3 {
		t.Errorf("got %d steps, want 3", got)
	}
}

func TestNeitherACopyNorADeployIsARival(t *testing.T) {
	for _, c := range []struct {
		action Action
		want   bool
	}{
		{Action{When: AtFault}, true},
		{Action{When: AtAnswer}, true},
		{Action{When: AfterFault}, true},
		{Action{When: WithLast}, false},
		{Action{Kind: Deploy, When: AtFault}, false},
	} {
		if c.action.IsRival() != c.want {
			t.Errorf("%+v: want %t", c.action, c.want)
		}
	}
}
