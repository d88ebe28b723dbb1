package injection

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
)

// Visit is one arrival of a process at an injection point. An empty point stands for a notification
// of the process's change streams.
type Visit struct {
	Process, Point string
	Occurrence     int
}

// VisitOf returns where a fault fires.
func VisitOf(f faults.Fault) Visit { return Visit{f.Process, f.Point, f.Occurrence} }

// Fault returns a fault at the visit.
func (v Visit) Fault(kind faults.Kind, position faults.Position) faults.Fault {
	return faults.Fault{Kind: kind, Process: v.Process, Point: v.Point, Occurrence: v.Occurrence, Position: position}
}

// Crash returns a crash at the visit, after which the process restarts.
func (v Visit) Crash(position faults.Position) faults.Fault {
	crash := v.Fault(faults.Crash, position)
	crash.Span = RestartDelay
	return crash
}

// Site is a Visit, with what happened there.
type Site struct {
	Visit
	operation.Op
	Step, Task int
	Call       bool  // the journal has a command for it
	Documents  int64 // how many the command read or wrote

	// Acted says that the process has reported an effect since its previous call.
	Acted bool
	// WasUnsynced and Unsynced say that a power loss would change its files, before and after.
	WasUnsynced, Unsynced bool

	Event int           // its index in the journal
	Time  time.Duration // virtual
	Code  digest.Sum    // tells call sites apart, if a survey has seen them
}

// SiteAt returns a site of which only the visit and the time are known.
func SiteAt(v Visit, at time.Duration) Site {
	return Site{Visit: v, Op: operation.At(v.Point), Time: at}
}

// Of reports whether one of the backends serves the site.
func (s Site) Of(backends ...faultspec.Backend) bool {
	return s.Point != "" && slices.Contains(backends, s.Backend)
}

// Setting is what a definition may know about the test and its fault-free run.
type Setting struct {
	Allows     func(faults.Kind) bool
	LeaseSpans []time.Duration // of the faults that must outlast a lease; the first is ShortSpan
	ClockSkew  time.Duration
	Drivers    []string
	Expendable []Expendable
	KnowPID    []string // the processes that ask for their PID
	UseAtomics []string // those whose goroutines call atomic functions
	Concurrent bool     // a process starts goroutines
	// KeepDeadSessions lists the stores that do not notice a vanished host at once.
	KeepDeadSessions []faultspec.Backend

	uses    map[use]operation.Effect
	peers   map[string][]string
	cluster []string
}

type use struct {
	process string // "" for any
	backend faultspec.Backend
}

// Observe notes which backends the processes call, and what for.
func (x *Setting) Observe(sites []Site) {
	x.observeLinks(sites)
	x.uses = map[use]operation.Effect{}
	for _, s := range sites {
		if s.Call {
			x.uses[use{s.Process, s.Backend}] |= s.Does
			x.uses[use{"", s.Backend}] |= s.Does
		}
	}
}

// Uses reports whether the process calls one of the backends. The empty name stands for any
// process.
func (x *Setting) Uses(process string, backends ...faultspec.Backend) bool {
	return slices.ContainsFunc(backends, func(b faultspec.Backend) bool {
		_, used := x.uses[use{process, b}]
		return used
	})
}

// Does reports whether any call of the backend has the effect.
func (x *Setting) Does(backend faultspec.Backend, effect operation.Effect) bool {
	return x.uses[use{"", backend}]&effect != 0
}
