// Package mutants holds known bugs that show that each invariant can fail: some run violates it
// with the bug, and the same run holds without. It is the harness's own; users want [simtest].
//
// Most mutants change the engine's commands, or their replies, at one step of the protocol. The
// others rewrite its source, and exist only in programs that package planting builds.
package mutants

import (
	"context"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/redissim/holes"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Mutant is a bug, and the runs that expose it.
type Mutant struct {
	Name string
	What string
	// Caught is the ID of the invariant that must kill it.
	Caught string
	// Workload and Faults expose it. The schedule is searched.
	Workload scenarios.Workload
	Faults   []faults.Fault
	// Seeds is how many seeded schedules are tried after the default order.
	Seeds int
	// Known is the seed of a schedule that has killed it. It saves the search as long as the engine
	// takes the same steps.
	Known uint64

	// Command changes a command before it is sent.
	Command func(store.Command) store.Command
	// Reply changes a reply before the engine gets it.
	Reply func(store.Command, store.Reply) store.Reply
	// Swallow drops a command, and fakes its reply.
	Swallow func(store.Command) (store.Reply, bool)
	// Source rewrites a package, in programs that package planting builds.
	Source []Rewrite
	// Package is the folder of that package. Default: engine and its internal packages.
	Package string

	// Hole removes a check from the Redis scripts. Handler replaces the guard around handlers.
	// Postgres changes the statements to PostgreSQL.
	Hole     holes.Hole
	Handler  func(guard *idempotency.Guard, handler engine.Handler[scenarios.Order]) engine.Handler[scenarios.Order]
	Postgres func(inner pgport.DB) pgport.DB
}

// Rewrite replaces source text. Old must be inside a function, and occur exactly once in the
// package. A short one survives more refactoring. When a test says that it no longer fits, express
// the same bug in the current code.
type Rewrite struct{ Old, New string }

// Names lists all mutants.
func Names() []string {
	names := make([]string, len(All))
	for i := range All {
		names[i] = All[i].Name
	}
	return names
}

// Bug returns the mutant as a scenario's bug. That is empty for a rewrite of the source.
func (m *Mutant) Bug() scenarios.Bug {
	var bug scenarios.Bug
	if m.Workload.Guard != "" {
		return m.guardBug()
	}
	if m.Command != nil || m.Reply != nil || m.Swallow != nil {
		bug.Decorate = func(_ string, inner store.Store) store.Store { return &mutated{inner, m} }
	}
	return bug
}

// mutated is a Store with the bug.
type mutated struct {
	store.Store
	mutant *Mutant
}

func (s *mutated) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	if s.mutant.Swallow != nil {
		if reply, swallowed := s.mutant.Swallow(command); swallowed {
			return reply, nil
		}
	}
	if s.mutant.Command != nil {
		command = s.mutant.Command(command)
	}
	reply, err := s.Store.Run(ctx, command)
	if s.mutant.Reply != nil && err == nil {
		reply = s.mutant.Reply(command, reply)
	}
	return reply, err
}

// Kill is the run that killed a mutant.
type Kill struct {
	Mutant     *Mutant
	Seed       uint64
	Runs       int
	Plan       faults.Plan // shrunk
	Violation  properties.Violation
	Properties []string // IDs of all invariants that the run violated
}

// Shrink minimizes a failing plan: scenarios.Shrink or scenarios.ShrinkFaults.
type Shrink func(plan faults.Plan, fails func(faults.Plan) bool) faults.Plan

// Hunt searches for a run that kills the mutant: the default order first, then seeded schedules.
func (m *Mutant) Hunt(shrink Shrink) (*Kill, error) {
	for n := range m.Seeds + 1 {
		plan, seed := faults.Plan{Faults: m.Faults, Schedule: faults.Seeded}, uint64(n+1)
		if n == 0 {
			plan.Schedule = faults.Listed
		} else if n == 1 && m.Known != 0 {
			seed = m.Known
		}
		kill, err := m.try(plan, seed, shrink)
		if err != nil {
			return nil, err
		}
		if kill != nil {
			kill.Runs = n + 1
			return kill, nil
		}
	}
	return nil, fmt.Errorf("mutant %s: %s was not violated in %d runs", m.Name, m.Caught, m.Seeds+1)
}

// runLimit ends a run that has lost an event. It is longer than any recovery, and far shorter than
// the default limit.
const runLimit = 20 * time.Minute

func (m *Mutant) boundedWorkload() scenarios.Workload {
	w := m.Workload
	if w.CloseAt == 0 {
		w.CloseAt = runLimit
	}
	return w
}

func (m *Mutant) try(plan faults.Plan, seed uint64, shrink Shrink) (*Kill, error) {
	run, err := m.boundedWorkload().Run(plan, seed, m.Bug())
	if err != nil {
		return nil, err
	}
	found, ids := m.violations(run)
	if found == nil {
		return nil, nil
	}
	small := shrink(run.Listed(), func(candidate faults.Plan) bool {
		again, err := m.boundedWorkload().Run(candidate, seed, m.Bug())
		if err != nil {
			return false
		}
		still, _ := m.violations(again)
		return still != nil
	})
	return &Kill{Mutant: m, Seed: seed, Plan: small, Violation: *found, Properties: ids}, nil
}

// violations returns the first violation of the invariant that must kill the mutant, and the IDs of
// all that were violated.
func (m *Mutant) violations(run *scenarios.Run) (found *properties.Violation, ids []string) {
	for _, verdict := range properties.Check(run.Journal) {
		if len(verdict.Violations) == 0 {
			continue
		}
		ids = append(ids, verdict.Property.ID)
		if verdict.Property.ID == m.Caught {
			found = &verdict.Violations[0]
		}
	}
	return found, ids
}
