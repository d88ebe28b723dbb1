package simtest

// What the runs of one search have in common.

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/diagnose"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/text/notes"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/internal/plugin"
)

// observations are facts about the last world that its journal does not show.
type observations struct {
	invariants      atomic.Bool                   // it has some
	isTable         atomic.Bool                   // it is that of a crash table
	isApplication   atomic.Bool                   // that is the table of an application
	isLearning      atomic.Bool                   // its references are being played
	learning        time.Duration                 // the real time of its runs without faults
	linksAssertions atomic.Bool                   // a program of World.Exec has some of the SDK's
	sharing         atomic.Int64                  // the processes of World.Go
	concurrent      atomic.Bool                   // a process started a goroutine
	unusedURI       atomic.Bool                   // a URI was handed out but never dialed
	warnings        notes.Set                     // likely mistakes in the test
	unknownHosts    notes.Set                     // of all runs
	optIns          atomic.Pointer[[]faults.Kind] // those that it or its stores asked for
	atomicHosts     atomic.Pointer[[]string]
	sessionKeepers  atomic.Pointer[[]faultspec.Backend] // the stores that keep dead sessions
	pidHosts        atomic.Pointer[[]string]
	programs        atomic.Pointer[[]string] // the processes of World.Exec
	drivers         atomic.Pointer[[]string]
	someRunWaits    atomic.Bool // for a missing job
	baselineWaits   atomic.Bool
	consumers       atomic.Pointer[[]plugin.Subscription] // nil until they are learned
	likelyCause     atomic.Pointer[string]                // of nondeterminism
	scope           atomic.Pointer[scope]                 // of a fault-free run
	limits          notes.Set                             // of all runs
	servers         notes.Set
	refused         atomic.Pointer[[]string] // in the last fault-free run
	excused         excuses
	accepted        acceptedTotals
	sdk             sdkTotals
	harmless        sync.Map  // the keys of refusals in spite of which a run has passed
	operations      inSomeRun // by name: whether a call has succeeded
	collections     inSomeRun // see plugin.World.Collections
	pace            pace
	profile         diagnose.Profile
	start           diagnose.Start
	samples         runner.Samples
	roles           atomic.Pointer[runner.Roles]
	waits           notes.Set // each mutex that a violation has waited for, with that symptom
	guarantees      sync.Map  // the invariants that the code under test claims for itself
	usual           crashtable.Usuals
	tooSlow         atomic.Pointer[string] // why the fault-free run was abandoned
}

func (o *observations) record(w *World, kernel *simos.Kernel, plan faults.Plan) {
	o.invariants.Store(len(w.always)+len(w.finalChecks)+w.otherInvariants+len(w.scripts) > 0)
	o.isTable.Store(w.table.run != nil)
	o.isApplication.Store(w.table.run != nil && w.table.run.Subject.Learn != nil)
	o.linksAssertions.Store(w.sdk.linked)
	o.warnings.Add(w.warnings...)
	for _, invariant := range w.guarantees {
		o.guarantees.Store(invariant, true)
	}
	o.operations.add(w.succeeded)
	o.collections.add(w.plugin.Collections())
	sharing := len(w.core.Journal().Processes) - len(w.programs)
	if o.isApplication.Load() { // its client and its observer are not under test
		sharing -= len(w.table.run.Subject.Helpers)
	}
	o.sharing.Store(int64(sharing))
	o.concurrent.Store(kernel.Concurrent())
	o.optIns.Store(new(slices.Concat(w.stores.failovers, w.optIns)))
	o.sessionKeepers.Store(new(w.stores.sessionKeepers()))
	o.programs.Store(new(w.programs))
	o.drivers.Store(new(w.drivers))
	o.pidHosts.Store(new(kernel.PIDHosts()))
	o.likelyCause.Store(new(kernel.LikelyNondeterminism()))
	o.atomicHosts.Store(new(kernel.AtomicHosts()))
	o.unusedURI.Store(w.plugin.HasUnusedURI())
	hosts, loopback := kernel.Missing()
	if !isFaultFree(plan) {
		loopback = nil // a fault may have kept the process from listening
	} else if plan.Scene == "" {
		ready := cmp.Or(time.Duration(w.ready.Load()), w.sdk.ready)
		o.scope.Store(&scope{w.drivers, w.expendable, ready, w.until != nil, w.limit(), slices.Sorted(maps.Keys(w.servers)), cmp.Or(w.healedAt, w.core.Journal().Healed), w.chosen != nil, w.shapes(), w.operations})
	}
	for _, host := range slices.Concat(hosts, loopback) {
		o.unknownHosts.Add(notes.Of(host))
	}
}

// inSomeRun tells for each name whether a fact about it has held in any run.
type inSomeRun struct{ held sync.Map }

func (r *inSomeRun) add(facts map[string]bool) {
	for name, holds := range facts {
		if _, known := r.held.LoadOrStore(name, holds); known && holds {
			r.held.Store(name, true)
		}
	}
}

// never lists, in order, the names for which it has not.
func (r *inSomeRun) never() string {
	var names []string
	for name, held := range r.held.Range {
		if held == false {
			names = append(names, name.(string))
		}
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// warnOfUntested names the operations that only ever returned errors, which Workload.Expected would
// hide, and the collections that a check has read in vain, as under a misspelt name.
func (o *observations) warnOfUntested(report *Report) {
	if names := o.operations.never(); names != "" {
		report.warn("no call of these operations succeeded in any run: " + names)
	}
	if names := o.collections.never(); names != "" {
		report.warn("no run has used what simmongo reads: " + names + "; correct the name, " +
			"or declare a collection that is meant to stay unused with simmongo.Insert and no documents")
	}
}

// dialWarning returns a warning if a process could not reach its database or server.
func (o *observations) dialWarning() string {
	if unknown := o.unknownHosts.List(); len(unknown) > 0 {
		return "a process dialed " + strings.Join(unknown, ", ") + ", which the simulated network does not have: " +
			"use simmongo.URI, simredis or simpostgres for those stores, " +
			"and add other hosts with World.Go or World.Serve"
	}
	if o.unusedURI.Load() && !simos.Available() {
		return "a connection string of simmongo.URI could not be dialed: " + addMain + ", or give the client simmongo.Dialer()"
	}
	return ""
}

// causeUnderRuntime returns what the kernel suspects, or "" without the deterministic runtime.
func (o *observations) causeUnderRuntime() string {
	if cause := o.likelyCause.Load(); cause != nil {
		return *cause
	}
	return ""
}
