package idempotency_test

import (
	"maps"
	"os"
	"regexp"
	"strconv"
	"testing"

	simulated "github.com/fencepost-sim/fencepost/scenarios"
)

func TestTheManualListsTheScenariosThatLoseOrRepeatAnEffect(t *testing.T) {
	page, err := os.ReadFile("../../docs/engine/idempotency.md")
	if err != nil {
		t.Fatal(err)
	}
	listed, want := map[string]string{}, map[string]string{}
	for _, row := range regexp.MustCompile("(?m)^\\| `([a-z-]+)` \\|.*\\| (\\d) \\|$").FindAllStringSubmatch(string(page), -1) {
		listed[row[1]] = row[2]
	}
	guarded := regexp.MustCompile(`^(idem|pg)-`)
	for _, s := range simulated.All {
		if effects := s.Expect(simulated.DefaultVariant).Effects; guarded.MatchString(s.Name) && effects != 1 {
			want[s.Name] = strconv.Itoa(effects)
		}
	}
	if len(want) == 0 || !maps.Equal(listed, want) {
		t.Errorf("listed %v, want %v", listed, want)
	}
}
