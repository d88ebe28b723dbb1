package rows

// What --only can select.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
)

// CheckOnly returns an error if no trial of any service has a name that begins with a prefix. The
// rest of a single fault's name is a command, which only a run shows.
func CheckOnly(prefix string) error {
	anyQueue := &queue.Description{Foreign: "it is not known yet", Posts: true}
	names := NamesOf(slices.Concat(Of(anyQueue, 2), Scenes(anyQueue, 2, 0), Hazards(0)))
	for _, single := range singleFaults {
		beginning := fmt.Sprintf("%s %s ", single.kind, single.position)
		if strings.HasPrefix(prefix, beginning) || strings.HasPrefix(beginning, prefix) {
			return nil
		}
	}
	if slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, prefix) }) {
		return nil
	}
	return fmt.Errorf("--only %q: no row begins with it. The rows are %s. A single fault begins like \"crash after update jobs\"",
		prefix, strings.Join(NamesOf(Of(anyQueue, 2)), ", "))
}

// NamesOf returns the name of each trial.
func NamesOf(trials []Trial) (names []string) {
	for _, trial := range trials {
		names = append(names, trial.Name)
	}
	return names
}
