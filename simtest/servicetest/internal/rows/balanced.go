package rows

// The scenes in which a load balancer spreads a flow over the replicas. Each sends one step, or
// else all reads, to another replica than the rest. Every request thus meets what each other
// request has written elsewhere. Sticky sessions rule that out.

import (
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// detour is the part of a flow that goes to a certain replica. The rest goes to the first.
type detour struct {
	// step is an index, allReads or wholeFlow.
	step, replica int
}

const allReads, wholeFlow = -1, -2

func (d detour) name() string {
	switch d.step {
	case allReads:
		return fmt.Sprint("reads-on-replica-", d.replica+1)
	case wholeFlow:
		return fmt.Sprint("flow-on-replica-", d.replica+1)
	}
	return nameOf(d.step, fmt.Sprint("on-replica-", d.replica+1))
}

func (d detour) takes(step int) bool { return d.step == step || d.step == wholeFlow }

func (d detour) apply(s *scene.Scene) {
	if d.takes(allReads) {
		s.Client.ReadsAt = d.replica
	}
	for i, a := range s.Actions {
		if a.Kind == scene.Send && d.takes(a.Step) {
			s.Actions[i].Replica = d.replica
		}
	}
}

// detours leaves out a program with files, whose replicas cannot stand in for each other.
func (w Workload) detours() (detours []detour) {
	add := func(step int, role string) {
		for replica := 1; replica < w.App.Replicas[role] && !w.Outline.WritesFiles(role); replica++ {
			if d := (detour{step, replica}); !slices.Contains(detours, d) {
				detours = append(detours, d)
			}
		}
	}
	for step, s := range w.Outline.Steps {
		add(step, s.Role)
	}
	for _, read := range w.Outline.Reads {
		add(allReads, read.Role)
	}
	return detours
}

func (w Workload) acrossReplicas() (all []Entry) {
	for _, d := range w.detours() {
		e := entry(d.name(), "across replicas", w.Scene(inSequence(w.steps())))
		e.Listed.Note = "The requests have gone to different replicas. If your sessions are sticky, set Service.Sticky."
		d.apply(&e.Scene)
		all = append(all, e)
	}
	return all
}

// acrossVersions lists the positions of a strategy that starts a new replica beside each old one.
// Even with sticky sessions, either version may serve a whole flow.
func (d Deploys) acrossVersions() (all []Position) {
	const oldReplica, newReplica = 0, 1
	detours := []detour{{wholeFlow, oldReplica}, {wholeFlow, newReplica}}
	for step := allReads; step < d.Steps && !d.App.Sticky; step++ {
		detours = append(detours, detour{step, newReplica})
	}
	for _, part := range detours {
		all = append(all, Position{name: "-with-" + part.name(), detour: &part})
	}
	return all
}

// WithoutSurge lists the deployed programs that never run beside their old version.
func (d Deploys) WithoutSurge() []string {
	strategies := d.Strategies()
	return slices.DeleteFunc(d.App.DeployedRoles(), func(role string) bool {
		return slices.ContainsFunc(strategies, func(s Strategy) bool { return slices.Contains(s.surge, role) })
	})
}

// handWorkOver gives the work of each step to the version that has not served it. The phase of the
// polls would otherwise decide that.
func (d Deploys) handWorkOver(s *scene.Scene) {
	app := d.App.In(*s)
	for i, a := range s.Actions {
		if a.Kind != scene.Send {
			continue
		}
		for _, role := range s.Versions.Surge {
			s.Actions[i].Yielding = append(s.Actions[i].Yielding, app.ReplicasOf(role)[a.Replica])
		}
	}
}
