package table

// Which files belong to the state. The survey lists all that may, and shows which the steps change.

import (
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/diskstate"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// surveyWithFiles returns a survey whose states have the same files as those of any later run.
func (l *learner) surveyWithFiles() (*probe, error) {
	l.files = diskstate.NewFiles(l.workload.App.Runs)
	slow, err := l.survey()
	if err != nil {
		return nil, err
	}
	states := [][]state.Record{slow.Before.Records, slow.State.Records}
	for _, listing := range slow.Between {
		states = append(states, listing.Records)
	}
	var used []string
	for _, c := range slow.Calls {
		if c.OnFile != "" {
			used = append(used, strings.Split(c.OnFile, " to ")...) // a rename has two paths
		}
	}
	l.files.Learn(used, states...)
	slow.filter(l.files.Filter)
	l.learnExpiry(slow)
	return slow, nil
}
