package sweep

// Calls of the API are aimed like faults: each at each step. A run with one is then a load in its
// own right, whose later steps get faults.

import (
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// lastAction leaves time before closeAt for what an action sets going, such as a legacy window.
const lastAction = 2 * time.Minute

func (l *load) spanOf(action faults.Kind) time.Duration {
	switch {
	case action == faults.Close && l.extreme:
		return time.Millisecond
	case action == faults.Close:
		return time.Second
	case action == faults.Unsubscribe:
		return lease
	case action == faults.PauseTopic, action == faults.SkipEvent:
		return poll + time.Second
	case action == faults.RetryEvents:
		return 3 * lease
	case action == faults.TakeOver && l.restartsLate: // so no second successor stands in for the first
		return 2 * lease
	}
	return 0
}

// takesActions is false for a load that calls the API at times of its own, as small ones do.
func (l *load) takesActions() bool {
	w := l.Workload
	hasOwn := w.ReplaceAt+w.OperateAt+w.ReviewAt+w.RollAt+w.LeaveAt+w.LaterGroupsAt != 0 || w.Audit || len(w.Fleet) > 0
	return !hasOwn && l.lease() >= lease && !l.isSmall()
}

// suits reports whether an action has something to do in the load, and is safe there.
func (l *load) suits(kind faults.Kind) bool {
	keepsHistory := l.Workload.HistoryRetention <= 0 // a retry and a takeover read old attempts
	switch kind {
	case faults.RetryEvents:
		return keepsHistory && len(l.Workload.Topics) > 0 && l.topic().Do.FailFirst > 0
	case faults.TakeOver: // it is refused while a failure holds a key
		return keepsHistory && !l.byKey()
	case faults.SkipEvent:
		return keepsHistory
	}
	return true
}

// actionsAt lists the actions to try at a visit.
func (l *load) actionsAt(v *visit) (list []faults.Fault) {
	if !l.takesActions() || !l.triesAllAt(v) || v.Time > l.Workload.RunUntil+lastAction {
		return nil
	}
	for _, entry := range faults.Actions {
		positions := []faults.Position{faults.Before}
		// Only a call in the same process can come between a reply and the code that acts on it.
		if slices.Contains([]faults.Kind{faults.Subscribe, faults.Unsubscribe, faults.Close}, entry.Kind) && v.site.matched {
			positions = append(positions, faults.After)
		}
		for _, position := range positions {
			action := v.Fault(entry.Kind, position)
			action.Span = l.spanOf(entry.Kind)
			if l.suits(entry.Kind) {
				list = append(list, action)
			}
		}
	}
	return list
}

// isStep holds for a handler's effect, and for the engine's commands once it has started.
func (v *visit) isStep() bool {
	return v.Point == protocol.Effect || (v.isCommand() && !strings.HasPrefix(v.Point, "startup."))
}

func (v *visit) isCommand() bool { return v.Call && v.Of(faultspec.Engine) }

// actions returns a candidate for each action at a visit of a load's run.
func (f *finished) actions(v visit) (all []*node) {
	for _, action := range f.load.actionsAt(&v) {
		child := &node{load: f.load, parent: f, fault: streak{action, 1}, visit: &v}
		child.aim = aim{step: v.site.step, kind: action.Kind, position: action.Position, lasting: f.load.lasting}
		all = append(all, child)
	}
	return all
}

// isRoot reports whether the node has no fault but those of its load.
func (n *node) isRoot() bool { return n.parent == nil || (n.fault.Kind.IsAction() && n.aim.burst == 0) }

// traits has those of the load, and one for the action of the node or of its ancestors.
func (n *node) traits() traits {
	if n.parent == nil {
		return n.load.traits
	}
	i := slices.IndexFunc(faults.Actions, func(e faults.Entry) bool { return e.Kind == n.fault.Kind })
	if i < 0 {
		return n.parent.traits()
	}
	return n.parent.traits() | 1<<(63-i)
}
