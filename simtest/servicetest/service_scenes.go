package servicetest

// The rows of an application's table. Their workloads follow from its steps and hosts.

import (
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
)

const inOrder, allAtOnce, hostFails = "in-order", "all-at-once", "host-fails"

// The rows that only applications have.
const afterHangUp, inRace, withColdCache = "client hangs up", "in a race", "with a cold cache"

// script is the workload of a scene.
type script struct {
	crashtable.Scene
	ops []crashtable.Op
	// from is the index of the op at which the row begins.
	from int
	// racing says that requests overlap, and hasCopies that those are copies of each other.
	racing, hasCopies bool
	// repeated is the step of a flow that is sent twice, counted from 1.
	repeated int
	// rival is the index of the step that a race ends with, or 0. isEarly sends it at once, and not
	// when a call is held.
	rival   int
	isEarly bool
	// isPaced gives each of Service.Requests the time for its work, which a flow always has.
	isPaced bool
	isCold  bool
	staging crashtable.Staging
	// deploy is nil in the rows that have only today's version. isCut leaves out the steps that
	// have no op.
	deploy *deploy
	isCut  bool
}

// endsEarly reports whether the run is over before the flow is.
func (s script) endsEarly() bool { return s.rival > 0 || s.isCut }

// steps counts those that have ops.
func (s script) steps() (count int) {
	for _, op := range s.ops {
		count = max(count, op["request"]+1)
	}
	return count
}

func (s script) named(name, window string) script {
	s.Scene = crashtable.Scene{Name: name, Windows: []string{window}}
	return s
}

// each returns an op for each request of an order.
func each(order []int, after int) (ops []crashtable.Op) {
	for _, i := range order {
		ops = append(ops, crashtable.Op{"request": i, "after": after})
	}
	return ops
}

func inSequence(steps int) []crashtable.Op {
	order := make([]int, steps)
	for i := range order {
		order[i] = i
	}
	return each(order, afterLast)
}

// copyOf sends a step again, to another replica if there is one.
func copyOf(step, after int) crashtable.Op {
	return crashtable.Op{"request": step, "after": after, "to": 1}
}

// withRepeats sends each step, and then each again. The oldest comes last, so that it can undo the
// later ones.
func withRepeats(steps int) []crashtable.Op {
	ops := inSequence(steps)
	for i := steps - 1; i >= 0; i-- {
		ops = append(ops, copyOf(i, afterLast))
	}
	return ops
}

func (s Service) coldScript(steps int) script {
	ops := withRepeats(steps)
	if s.SendsOnce {
		ops = inSequence(steps)
	}
	return script{ops: ops}
}

// scripts takes an empty outline while that is learned. Kept plans name these scenes, so one must
// keep its name and its ops.
func (s Service) scripts(o outline, hasHosts bool) []script {
	steps := max(len(s.Requests), len(o.steps))
	all := []script{{Scene: crashtable.Scene{Name: inOrder}, ops: inSequence(steps)}}
	for _, role := range s.roles() {
		all[0].Windows = append(all[0].Windows, "in "+role)
	}
	if !s.SetupOnce {
		all[0].Windows = append(all[0].Windows, atStartUp)
	}
	if s.Flow == nil {
		all = append(all, s.mixturesOfRequests()...)
	} else if !s.SendsOnce {
		all = append(all, copiesOfSteps(steps)...)
	}
	if hasHosts {
		failing := inSequence(steps)
		for _, op := range failing {
			op["fails"] = 1
		}
		all = append(all, script{ops: failing}.named(hostFails, afterFailure))
	}
	if steps > 0 {
		all = append(all, script{ops: inSequence(steps), staging: crashtable.ForHangUp}.named("hangs-up", afterHangUp))
	}
	for _, r := range o.races(s.Flow != nil) {
		all = append(all, r.script())
		if len(r.withBackground) > 0 {
			all = append(all, r.earlyScript())
		}
	}
	if len(s.Caches) > 0 {
		cold := s.coldScript(steps).named("cold-cache", withColdCache)
		cold.isCold = true
		all = append(all, cold)
	}
	if s.SetupOnce {
		all = append(all, script{ops: inSequence(steps)}.named(firstStart, atStartUp))
	}
	return all
}

func (s Service) mixturesOfRequests() (all []script) {
	var twice, together []crashtable.Op
	for i := range s.Requests {
		twice = append(twice, crashtable.Op{"request": i, "after": afterLast}, copyOf(i, withLast))
		together = append(together, crashtable.Op{"request": i, "after": withLast, "to": i})
	}
	if !s.SendsOnce {
		all = append(all,
			script{ops: withRepeats(len(s.Requests)), from: len(s.Requests)}.named("sent-again", sentAgain),
			script{ops: twice, racing: true, hasCopies: true}.named("two-at-once", twoAtOnce))
	}
	if len(s.Requests) > 1 {
		all = append(all, script{ops: together, racing: true}.named(allAtOnce, "all at once"))
	}
	return all
}

// copiesOfSteps repeats one step of a flow in each scene, so that its outcome is that step's alone.
func copiesOfSteps(steps int) (all []script) {
	for i := range steps {
		name := fmt.Sprint("step-", i+1)
		again := slices.Insert(inSequence(steps), i+1, copyOf(i, afterLast))
		all = append(all, script{ops: again, repeated: i + 1}.named(name+"-again", sentAgain))
		if i < steps-1 {
			all = append(all, script{ops: append(inSequence(steps), copyOf(i, afterLast))}.named(name+"-again-at-the-end", sentAgain))
		}
	}
	for i := range steps {
		twice := script{ops: slices.Insert(inSequence(steps), i+1, copyOf(i, withLast)), repeated: i + 1, hasCopies: true, staging: crashtable.ForRival}
		all = append(all, twice.named(fmt.Sprint("step-", i+1, "-twice-at-once"), twoAtOnce))
	}
	return all
}

// grammar has no fields for a flow, whose scenes repeat each step.
func (s Service) grammar(hasHosts bool) crashtable.Grammar {
	if s.Flow != nil {
		return crashtable.Grammar{Name: "send"}
	}
	replicas := 1
	for _, r := range s.Requests {
		replicas = max(replicas, s.Replicas[r.parsed().Hostname()])
	}
	g := grammar(len(s.Requests), replicas, hasHosts)
	g.Fields[0].Relative = false // the requests differ, so any may come first
	return g
}

// complete makes a workload send every request, as the references do.
func (s Service) complete(ops []crashtable.Op) (all []crashtable.Op) {
	sent := map[int]bool{}
	for i, op := range slices.Concat(ops, inSequence(len(s.Requests))) {
		if !sent[op["request"]] || (i < len(ops) && !s.SendsOnce) {
			all = append(all, op)
		}
		sent[op["request"]] = true
	}
	return all
}
