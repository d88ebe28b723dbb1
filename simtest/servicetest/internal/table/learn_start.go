package table

// Service.SetupOnce. One run saves what the first start and the setup leave in the stores, and
// records the setup's answers. Memory cannot be saved, so another run has to show that it can be
// spared. The references stay fresh, so both kinds of run are compared with the same final states.
// Only the states between the steps come from that other run.

import (
	"errors"
	"fmt"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/judge"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/player"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rows"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// savingSeed is that of no other run, which would generate the IDs that the stores already have.
const savingSeed = 0x5e7095e7095e7095

// learnFirstStart sets saved if the runs can use it, and says so in the report.
func (l *learner) learnFirstStart() {
	if !l.test.SetupOnce || l.usual() == nil {
		return
	}
	l.saved = &player.SavedStart{}
	if err := l.saveAndResume(l.usual()); err != nil {
		l.saved = nil
		reason, _, _ := strings.Cut(redact.Text(err.Error()), "\n")
		l.note("Service.SetupOnce saves no time, since after a restart from the stores of the first start " + reason)
		return
	}
	l.skip("not checked: faults while the programs still have the first start and Setup in memory, except at start-up. The runs begin as after a restart")
}

func (l *learner) saveAndResume(usual *judge.Reference) error {
	saving := varied(outcome.Plain, savingSeed, 1)
	saving.start = crashtable.Saving
	saved, err := l.probeOnce(scene.Scene{}, saving)
	if saved.Setup != nil {
		err = errors.Join(err, saved.Setup.Err)
	}
	if err != nil {
		return fmt.Errorf("nothing can be run: %w", err)
	}
	resuming := plain
	resuming.start = crashtable.Resumed
	resuming.records.Between = l.test.App.Flow != nil
	resumed, err := l.probeOnce(l.workload.Scene(rows.Each(usual.Order)), resuming)
	switch {
	case err != nil:
		return fmt.Errorf("nothing can be run: %w", err)
	case resumed.Setup != nil:
		return fmt.Errorf("the setup fails: %w", resumed.Setup.Err)
	case resumed.Flow != nil && usual.Plain.Flow == nil:
		return fmt.Errorf("the flow fails: %w", resumed.Flow.Err)
	case !resumed.IsComplete():
		return errors.New("the run fails")
	case !usual.MayLeave(resumed.State):
		return errors.New(usual.Form.Compare(usual.Before, usual.Ends[0], usual.Form.Apply(resumed.State)).Headline())
	}
	usual.Resumed = resumed.Observation
	return nil
}
