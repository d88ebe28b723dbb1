package table

import (
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/player"
)

func TestSlowTestIsToldWhichOptionHelps(t *testing.T) {
	for phase, want := range map[player.Phase]string{
		player.Starting: "SetupOnce", player.Working: "divide the flow", player.Settling: "Recovery", player.Comparing: "fewer records",
	} {
		var s spent
		s[phase].Add(int64(slowTest / 2))
		if got := s.describe(false, ""); got != "" {
			t.Errorf("a fast test is told %q", got)
		}
		s[phase].Add(int64(slowTest))
		if got := s.describe(false, ""); !strings.Contains(got, "100%") || !strings.Contains(got, want) || strings.Contains(s.describe(true, ""), "SetupOnce") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestTheCostliestPartOfTheStartIsNamedIfTheStartMatters(t *testing.T) {
	for phase, want := range map[player.Phase]bool{player.Starting: true, player.Working: false} {
		var s spent
		s[phase].Add(int64(slowTest))
		if got := s.describe(true, "Most is in main.load"); strings.Contains(got, "main.load") != want {
			t.Errorf("got %q", got)
		}
	}
}
