package rows

import (
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
)

func TestEveryStepGetsEveryFaultWhateverTheDescriptionSays(t *testing.T) {
	life := history.Trace{
		{Name: "take"}, {Name: "pay", Kind: history.Call, HasKey: true}, {Name: "pay", Kind: history.Call}, {Name: "end"},
	}
	want := []string{
		"take: crash freeze SIGTERM error 3 jobs", "pay: crash crash freeze freeze SIGTERM SIGTERM error error no answer no answer 409 3 jobs",
		"end: crash SIGTERM error 3 jobs",
	}
	for _, q := range []queue.Description{
		{},
		{Claims: []string{"take"}, Starts: []string{"pay"}, LastEffect: "pay", Ends: []string{"end"}, Finish: "end"},
		{Claims: []string{"end"}, Starts: []string{"take"}, LastEffect: "end", Finish: "pay"},
	} {
		q.Foreign, q.Life = "it polls jobs", life
		all := Plan(&q, 2)
		var got []string
		for _, step := range []string{"take", "pay", "end"} {
			line := step + ":"
			for _, column := range Columns {
				for _, trial := range all {
					if trial.Step == step && trial.Column == column {
						line += " " + column
					}
				}
			}
			got = append(got, line)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%+v: got\n%s", q, strings.Join(got, "\n"))
		}
		if names := slices.Sorted(slices.Values(NamesOf(all))); len(slices.Compact(names)) != len(all) {
			t.Errorf("two trials have one name: %q", NamesOf(all))
		}
	}
}
