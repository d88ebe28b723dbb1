package simtest

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

// noRace is an invariant of every world under -race.
const noRace = finding.NoRace

// collectRaces does not end the run. So its journal is the same as without -race, and a race that
// is accepted hides nothing.
func (w *World) collectRaces() {
	for _, race := range w.stores.kernel.NewRaces() {
		v := finding.Violation{Property: noRace, What: race.What, Process: race.Host, Site: race.Site, Step: w.core.Journal().Steps()}
		v.At, v.Also = race.Culprit.At, race.Also
		v.InCode = !race.InTest
		v.Time = race.At.Sub(w.start) // a goroutine may wake long before the next step
		v.Step = w.core.Journal().Events[eventBefore(w.core.Journal(), v)].Step
		if !w.accepted.accepts(v) {
			w.races = append(w.races, w.withReadings(v))
		}
	}
}

// eventBefore returns the index of the last event that precedes a race.
func eventBefore(j *journal.Journal, race finding.Violation) int {
	i := len(j.Events) - 1
	for i > 0 && (j.Events[i].Step > race.Step || j.Events[i].Time > race.Time) {
		i--
	}
	return i
}

// excerptAroundRace returns a timeline with a line for the race, which the journal does not have.
func excerptAroundRace(j *journal.Journal, texts []string, race finding.Violation) []timeline.Line {
	before := eventBefore(j, race)
	lines := timeline.Excerpt(j, texts, []int{before}, maxLines)
	at := slices.IndexFunc(lines, func(line timeline.Line) bool { return line.Event > before || line.Time > race.Time })
	if at < 0 {
		at = len(lines)
	}
	process := slices.Index(j.Processes, race.Process) + 1
	return slices.Insert(lines, at, timeline.Line{Event: before, Process: process, Time: race.Time, Text: "✗ DATA RACE: " + race.Site})
}
