package journal

import (
	"fmt"
	"iter"
)

// Difference is an error that describes the first event at which two runs diverge.
type Difference struct {
	Index int // of the event, from 0
	Step  int // of the event that was expected, or of the one that came instead
	Want  string
	Got   string
}

func (d *Difference) Error() string {
	return fmt.Sprintf("the runs differ at step %d (event %d):\n  expected %s\n  got      %s", d.Step, d.Index+1, d.Want, d.Got)
}

// endOfRun replaces the missing event when one run is shorter.
const endOfRun = "(the end of the run)"

// Compare returns a *Difference naming the first step at which the run differs from the recorded
// lines, or nil.
func (j *Journal) Compare(lines iter.Seq[string]) error {
	var line []byte
	i := 0
	for want := range lines {
		if i == len(j.Events) {
			return &Difference{i, j.Steps(), want, endOfRun}
		}
		if line = j.AppendLine(line[:0], &j.Events[i]); string(line) != want {
			return &Difference{i, j.Events[i].Step, want, string(line)}
		}
		i++
	}
	if i < len(j.Events) {
		return &Difference{i, j.Events[i].Step, endOfRun, j.Line(&j.Events[i])}
	}
	return nil
}

// Lines returns all events in their stable encoding.
func (j *Journal) Lines() []string {
	lines := make([]string, len(j.Events))
	for i := range j.Events {
		lines[i] = j.Line(&j.Events[i])
	}
	return lines
}
