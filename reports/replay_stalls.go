package reports

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// A saved run names the processes that each stall touched, so that it gets the same verdicts as the
// run itself. The lines are comments, which older releases skip. Without them, a stall touches all.

const stalledFormat = "# stalled at step %d: %q"

type stalledProcess struct {
	step int
	name string
}

func (p stalledProcess) String() string { return fmt.Sprintf(stalledFormat, p.step, p.name) }

func stalledIn(j *journal.Journal) (all []stalledProcess) {
	for _, step := range slices.Sorted(maps.Keys(j.Stalled)) {
		for _, process := range j.Stalled[step] {
			all = append(all, stalledProcess{step, j.ProcessName(process)})
		}
	}
	return all
}

func readStalled(text string) (all []stalledProcess) {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); !strings.HasPrefix(line, "#") {
			continue
		}
		var p stalledProcess
		if _, err := fmt.Sscanf(line, stalledFormat, &p.step, &p.name); err == nil { // or it is another comment
			all = append(all, p)
		}
	}
	return all
}

func restoreStalled(j *journal.Journal, all []stalledProcess) {
	for _, p := range all {
		if i := slices.Index(j.Processes, p.name); i >= 0 {
			if j.Stalled == nil {
				j.Stalled = map[int][]int{}
			}
			j.Stalled[p.step] = append(j.Stalled[p.step], i+1)
		}
	}
}
