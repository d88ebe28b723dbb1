package crashtable

// What only the table of an application does while it is filled, since that takes minutes: it says
// how far it has come, and it can end early.

import (
	"fmt"
	"slices"
	"time"
)

const statusInterval = 500 * time.Millisecond

// progress counts the runs since the table was planned.
type progress struct {
	planned      int
	began, shown time.Time
}

// beginApplication needs all plans of the scenes.
func (t *Filler) beginApplication() error {
	t.selection.table = t.Table
	if err := t.selection.chooseSteps(t.planner.Plans, t.Subject); err != nil {
		return err
	}
	keys := map[string]bool{}
	for _, plan := range t.planner.Plans {
		if t.selection.selects(plan) && len(plan.Faults) > 0 {
			keys[plan.Key()] = true
		}
	}
	t.progress = progress{planned: t.Shard.Share(len(keys)), began: time.Now(), shown: time.Now()}
	t.Progress = nil
	t.IsEnough = func() bool { return t.selection.endedAt != "" || t.IsInterrupted() }
	return nil
}

// showProgress can only estimate, since some plans follow from the results of others.
func (t *Filler) showProgress() {
	p := &t.progress
	if p.planned == 0 || t.Runs == 0 || time.Since(p.shown) < statusInterval {
		return
	}
	p.shown = time.Now()
	planned := max(p.planned, t.Runs)
	left := time.Since(p.began) / time.Duration(t.Runs) * time.Duration(planned-t.Runs)
	t.Status(fmt.Sprintf("%d of about %d runs, %v left", t.Runs, planned, left.Round(time.Second)))
}

// isMissing reports whether a selected plan has no verdict on its state, as after a panic. A fault
// that never fires needs none.
func (t *Filler) isMissing(plan Plan) bool {
	result := t.results[plan.Key()]
	return t.selection.selects(plan) && (result.verdict == nil || result.verdict.isCutShort) && !result.missed
}

// endApplication needs the table's findings.
func (t *Filler) endApplication(plans []Plan) {
	t.Status("")
	t.Table.noteSteps(plans)
	for _, plan := range plans {
		t.omitted = append(t.omitted, t.results[plan.Key()].omitted)
	}
	t.Table.listOmissions(t.omitted)
	if t.IsInterrupted() {
		t.selection.endedAt = "the table was interrupted"
	}
	t.Lacks = t.selection.lacks()
	failed := slices.IndexFunc(t.planner.baselines, func(b Baseline) bool { return b.Failed })
	isComplete := t.selection.endedAt == "" && !slices.ContainsFunc(plans, t.isMissing) && failed < 0
	if failed >= 0 && t.selection.endedAt == "" {
		const why = "The scene %s has not come to its end without a fault, as after a panic, so it got no faults."
		t.selection.unplayed = append(t.selection.unplayed, fmt.Sprintf(why, t.planner.baselines[failed].Name))
	}
	t.Answer = t.selection.answer(t.Table, isComplete)
	t.IsEnough = func() bool { return t.Lacks != "" || t.IsInterrupted() } // for the general search
}
