package search

// What the faults of a search have hit, which is all that a pass vouches for.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// Covered is what a search did to the workload.
type Covered struct {
	// Faults counts those that fired after the start-up and before the shutdown.
	Faults map[faults.Kind]int
	// callSites are those of the fault-free workload, and whether a fault has fired at each.
	callSites map[callSite]bool
	atVisit   map[sceneVisit]callSite
}

// sceneVisit is a visit of the fault-free run of a scene. The baseline has no scene.
type sceneVisit struct {
	scene string
	Visit
}

func (x *Searcher) newCovered() Covered {
	c := Covered{map[faults.Kind]int{}, map[callSite]bool{}, map[sceneVisit]callSite{}}
	for _, s := range x.sites {
		if s.Call && x.phases.Of(s) == Workload && x.hasFaults(s) {
			at := callSiteOf(s).inAnyProcess()
			c.atVisit[sceneVisit{Visit: s.Visit}] = at
			c.callSites[at] = false
		}
	}
	return c
}

// CallSites returns at how many of the workload's call sites a fault has fired, and how many it
// has.
func (c Covered) CallSites() (hit, all int) {
	for _, fired := range c.callSites {
		if fired {
			hit++
		}
	}
	return hit, len(c.callSites)
}

// hit is a fault that fired in the workload. Its call site is zero if it is not known.
type hit struct {
	kind faults.Kind
	at   callSite
}

// hits lists those of a run. After its first fault a run leaves the path of the fault-free one, so
// the call sites of later faults are known only from the run's own survey, which may be nil.
func (x *Searcher) hits(scene string, j *journal.Journal, survey *Survey) (all []hit) {
	phases, first := x.phases.endingAs(j), true
	for i := range j.Events {
		fault, fired := FaultOf(&j.Events[i])
		if !fired {
			continue
		}
		h, at := hit{kind: fault.Kind}, commandBefore(j, i, fault.Point)
		if survey != nil && at != i {
			h.at = callSite{"", fault.Point, survey.code(j, at)}
		} else if first {
			h.at = x.Covered.atVisit[sceneVisit{scene, injection.VisitOf(fault)}]
		}
		event := &j.Events[at]
		s := siteAt(j.ProcessName(event.Process), fault.Point, 0, event.Time)
		if s.Step, first = event.Step, false; phases.Of(s) == Workload {
			all = append(all, h)
		}
	}
	return all
}

// commandBefore returns the index of the command that a fault has hit, or else the fault's own.
func commandBefore(j *journal.Journal, fault int, point string) int {
	isFile, of := faultspec.BackendOf(point) == faultspec.Files, &j.Events[fault]
	if isFile || faultspec.IsCall(point) || faultspec.BackendOf(point) == faultspec.Engine {
		for i, event := range slices.Backward(j.Events[:fault]) {
			command, is := event.Data.(*journal.Command)
			if is && command.Point == point && event.Process == of.Process && (isFile || event.Task == of.Task) { // no task carries a file
				return i
			}
		}
	}
	return fault
}

func (c Covered) add(hits []hit) {
	for _, h := range hits {
		c.Faults[h.kind]++
		if _, known := c.callSites[h.at]; known {
			c.callSites[h.at] = true
		}
	}
}
