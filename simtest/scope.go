package simtest

// Where a search injects faults: which processes and peers it spares, and where the workload
// begins.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// Driver marks processes as drivers of the workload, such as a test's client. The search injects no
// fault into them, which leaves its budget to the system under test. They still see the faults of
// the processes that they call.
func (w *World) Driver(processes ...string) { w.drivers = append(w.drivers, processes...) }

// Ready says that start-up is over, and that the workload begins. Call it from a process, such as a
// driver that has seen the service answer. Only the first call counts, and it changes nothing in
// the run.
//
// The search spends most of its budget after that moment. Without Ready, the first call of the
// Antithesis SDK's lifecycle.SetupComplete stands for it. Without either, a start-up is a burst of
// nine or more calls before a process first waits, hears from another, or reports to an invariant.
func (w *World) Ready() { w.ready.CompareAndSwap(0, int64(w.elapsed())) }

// elapsed is the virtual time as a process sees it. It is never 0.
func (w *World) elapsed() time.Duration { return max(1, time.Since(w.start)) }

// MayLose says that the system survives the loss of up to count of the processes, as a cluster of
// three survives that of one. The search then loses so many for good: they never restart, and their
// peers hear nothing. The others must finish the work, which [World.Until] or an invariant such as
// [World.AtLeastOnce] has to demand. Without MayLose every process restarts.
//
// MayLose panics unless count is at least 1, and at most the number of processes.
func (w *World) MayLose(count int, processes ...string) {
	if count < 1 || count > len(processes) {
		panic(fmt.Sprintf("simtest: World.MayLose: count is %d, but must be from 1 to the number of processes, %d", count, len(processes)))
	}
	w.expendable = append(w.expendable, injection.Expendable{Count: count, Processes: processes})
}

// Exclusion keeps the search from injecting faults in one place. A fault is left out if it matches
// every field that is set, so Kinds alone leaves those out everywhere.
type Exclusion struct {
	// Process is the name of a process.
	Process string
	// Peer is the other end of a call: a process, a host of [World.Serve], or a kind of store,
	// which is "mongodb", "postgres", "mysql", "redis", "kafka" or "smtp". Calls to it are spared.
	// Its callers get no partition, which would cut those calls too, so only their other links are
	// cut. A caller's own crashes, freezes and latency still affect the calls.
	Peer string
	// Kinds lists the kinds of fault. Only an exclusion without Process and Peer also covers
	// related kinds, as crash covers power-loss. The processes of [World.MayLose] are lost all the
	// same.
	Kinds []faults.Kind
}

func (e Exclusion) matches(kind faults.Kind, s search.Site) bool {
	return (e.Process == "" || e.Process == s.Process) && (e.Peer == "" || s.IsWith(e.Peer)) &&
		(len(e.Kinds) == 0 || slices.Contains(e.Kinds, kind))
}

func (e Exclusion) check() error {
	if e.Process == "" && e.Peer == "" && len(e.Kinds) == 0 {
		return fmt.Errorf("%w: an entry of Options.Exclude must name a Process, a Peer or Kinds", ErrInvalid)
	}
	for _, kind := range e.Kinds {
		if _, known := faults.Lookup(kind); !known {
			return fmt.Errorf("%w: Options.Exclude: %q is not a kind of package faults", ErrInvalid, kind)
		}
	}
	return nil
}

// scope is what a fault-free run says about where to inject.
type scope struct {
	drivers    []string
	expendable []injection.Expendable
	ready      time.Duration // 0 if Ready was not called
	until      bool          // the world has that condition
	limit      time.Duration
	peers      []string      // the hosts of World.Serve
	healed     time.Duration // when no more faults were injected, or 0
	varies     bool          // the workload has choices
	scripts    []search.Script
	operations []uintptr // see functionsOf
}

// exclusions returns those of the options and of the drivers. A name that the world lacks is most
// likely misspelled, and would silently exclude nothing.
func (h *searcher) exclusions(in *scope) ([]Exclusion, error) {
	all := slices.Clone(h.subject.options.Exclude)
	for _, driver := range in.drivers {
		all = append(all, Exclusion{Process: driver})
	}
	for _, group := range in.expendable {
		if i := slices.IndexFunc(group.Processes, func(p string) bool { return !slices.Contains(h.Baseline.Processes, p) }); i >= 0 {
			return nil, fmt.Errorf("%w: World.MayLose names the process %q, but the world has %q", ErrInvalid, group.Processes[i], h.Baseline.Processes)
		}
	}
	peers := slices.Concat(h.Baseline.Processes, in.peers)
	for _, call := range search.Calls(h.Baseline) {
		if call.Peer != "" && !slices.Contains(peers, call.Peer) {
			peers = append(peers, call.Peer)
		}
		if kind := string(call.Backend); call.IsWith(kind) && !slices.Contains(peers, kind) {
			peers = append(peers, kind)
		}
	}
	for _, e := range all {
		if e.Process != "" && !slices.Contains(h.Baseline.Processes, e.Process) {
			return nil, fmt.Errorf("%w: World.Driver or Options.Exclude names the process %q, but the world has %q",
				ErrInvalid, e.Process, h.Baseline.Processes)
		}
		if e.Peer != "" && !slices.Contains(peers, e.Peer) {
			return nil, fmt.Errorf("%w: Options.Exclude names the peer %q, but the world has %q", ErrInvalid, e.Peer, peers)
		}
	}
	return all, nil
}

// applyScope tells the search where to inject.
func (h *searcher) applyScope() error {
	in := h.subject.seen.scope.Load()
	exclusions, err := h.exclusions(in)
	h.Spares = func(kind faults.Kind, s search.Site) bool {
		return in.healed > 0 && s.Time >= in.healed || slices.ContainsFunc(exclusions, func(e Exclusion) bool { return e.matches(kind, s) })
	}
	h.Drivers, h.Expendable, h.Varies, h.Scripts = in.drivers, in.expendable, in.varies, in.scripts
	h.Ready, h.DoneAtShutdown, h.Limit = in.ready, in.until, in.limit
	if limit := h.subject.options.Limit; limit > 0 { // which no fault extends
		end := h.Baseline.Events[len(h.Baseline.Events)-1].Time
		h.Slack = max(limit-end, limit/2) / 2
	}
	return err
}

// checkReached rejects a search whose faults all missed the workload: its pass would say nothing.
func (h *searcher) checkReached() error {
	switch {
	case h.Failed, len(h.Covered.Faults) > 0:
	case !slices.ContainsFunc(h.Baseline.Processes, func(p string) bool { return !h.sparesWholly(p) }):
		return fmt.Errorf("%w: every process is a client, a driver or excluded, so no fault can be injected; "+
			"add the code under test with World.Go or World.Exec", ErrNothingHappens)
	case h.Shard.Of > 1:
	case h.Cut != "":
		return fmt.Errorf("%w: the budget of %v was spent before any fault hit the workload; "+
			"Options.Budget gives more time, and World.Ready says where the start-up ends", ErrNothingHappens, h.subject.options.Budget)
	case len(h.Tried) > 0:
		return fmt.Errorf("%w: every fault fell into the start-up or the shutdown; "+
			"does the workload make any call after World.Ready or lifecycle.SetupComplete, and before World.Until holds?", ErrNothingHappens)
	}
	return nil
}

func (h *searcher) sparesWholly(process string) bool {
	return slices.Contains(h.Drivers, process) || slices.ContainsFunc(h.subject.options.Exclude, func(e Exclusion) bool {
		return e.Process == process && e.Peer == "" && len(e.Kinds) == 0
	})
}
