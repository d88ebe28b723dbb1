package rows

// What --only can select.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
)

// CheckOnly returns an error if no trial of any service has a name that begins with a prefix. The
// rest of a single fault's name is a command, which only a run shows.
func CheckOnly(prefix string) error {
	anyQueue := &queue.Description{Foreign: "it is not known yet", Starts: []string{history.HandlerCall}, IsRelayed: true}
	rowNames := NamesOf(Plan(anyQueue, 2))
	names := slices.Concat(rowNames, NamesOf(Scenes(anyQueue, 2, 0)), NamesOf(Hazards(0)))
	beginnings := []string{fmt.Sprintf("%s %s ", history.Restart, faults.After)}
	for _, single := range singleFaults {
		beginnings = append(beginnings, fmt.Sprintf("%s %s ", single.kind, single.position))
	}
	for _, beginning := range beginnings {
		if strings.HasPrefix(prefix, beginning) || strings.HasPrefix(beginning, prefix) {
			return nil
		}
	}
	if slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, prefix) }) {
		return nil
	}
	return fmt.Errorf("--only %q: no row begins with it. The rows are %s. A single fault begins like \"crash after update jobs\"",
		prefix, strings.Join(rowNames, ", "))
}

// NamesOf returns the name of each trial.
func NamesOf(trials []Trial) (names []string) {
	for _, trial := range trials {
		names = append(names, trial.Name)
	}
	return names
}
