package crashtable

// What a front end says about its world.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
)

// Subject describes the world of a front end.
type Subject struct {
	Title string
	// Scenes lists the fixed workloads, whose windows are the rows. Grammar generates the others.
	Scenes  []Scene
	Grammar Grammar
	// Unlisted has the scenes that are known to pass. They run only if a plan names them.
	Unlisted []Scene
	// PlainScene, if set, names the scene that sends each request once and in order.
	PlainScene string
	// OutageIn names the window in which all workers, or their servers, go down for long.
	OutageIn string
	// CrashIn names a window with a During span. If it is set, the table has a row whose
	// faults hit the recovery from a crash in that window.
	CrashIn string
	// Guarantees lists what the user has claimed.
	Guarantees Guarantees
	// Rules has the claimed figures. Faults outlast its Recovery, and the table has a column for
	// latency only with its Latency.
	Rules history.Rules
	// Safety lists the checkers that run after each entry, Liveness those that run at each tick,
	// and Manners those that run at the end.
	Safety, Liveness, Manners []history.Checker
	// Invariants names the guarantees that the user has claimed.
	Invariants map[history.Guarantee]string
	// Allowed has the outcomes that are shown, but break none of those.
	Allowed []string
	// Workers names the processes under test, in groups of replicas, and Helpers the front end's
	// other ones. Any further process is the user's, and counts as a server.
	Workers [][]string
	Helpers []string
	// Unreached, if set, says what such a process needs to get faults.
	Unreached string
	// Learn is set if runs are compared with references. It plays those once, before any other run.
	// Reference describes them from then on.
	Learn     func(Player) error
	Reference []string
	Unchecked Unchecked
	// Differing names the sources and fields that two versions write differently.
	Differing []string
	// SceneOf, if set, is asked before each run, also before those that Learn plays.
	SceneOf func(name string) Scene
	// Spent, if set, says where the runs have spent their real time, if that was long. It takes a
	// sentence about the costliest part of the start, or "".
	Spent func(inStart string) string
	// Prepare plays the references of a scene that IsDeferred, once. No other run is under way.
	Prepare func(scene string, play Player) (Prepared, error)
	// Approvals are the user's lines about the outcomes of those comparisons.
	Approvals *outcome.Approvals
	// ReadOnlyFailovers says that a failover can leave the open connections to a store read-only.
	ReadOnlyFailovers bool
	// MayIdle is for how long the workload may wait, on top of the usual limit of a run.
	MayIdle time.Duration
	// SlowScene, if set, names a scene whose runs cost so much more that they come last.
	SlowScene string
	// Vacuous, if set, says why no table of the subject could find anything.
	Vacuous error
	// TableDespiteFailure asks for a table even if the run without a scene fails without any fault.
	TableDespiteFailure bool
	// Spans returns the windows of a scene's fault-free run, once that has ended.
	Spans func() []Span
	// Turns, if set, returns the steps of that run.
	Turns func() []Turn
}

// Scene is a short workload.
type Scene struct {
	Name string
	// Windows names the rows that show what the scene does without a fault. Its spans may also
	// be in the rows of earlier scenes.
	Windows []string
	Start   Start
	// Note explains a finding whose example is of this scene. It may be empty.
	Note string
	// Timing is like Note, but no other note replaces it.
	Timing string
	// Control is set for a scene with a deploy. It names the scene of its control run, which has
	// IsControl, and is in no row.
	Control   string
	IsControl bool
	// Apart is set for a scene that holds a call while a rival runs. It names the scene of its
	// control run, in which the rival waits.
	Apart string
	// Race, if set, names the race of the scene, and Routes has its two requests.
	Race   string
	Routes []string
	// IsDeferred says that the scene needs Subject.Prepare, and has only spans with Later.
	IsDeferred bool
	// HasOwnReferences says that a scene which is not deferred needs Subject.Prepare too.
	HasOwnReferences bool
	// IsSpare says that a deferred scene runs only if a Focus or a plan asks for it, and IsLikely
	// that it runs in a quick table too.
	IsSpare, IsLikely bool
	// IsOptional makes a deferred scene spare once such scenes have had their share of the runs.
	IsOptional bool
	// RepliesOf, if set, names the scene whose replies the run without faults gets as the usual
	// ones.
	RepliesOf string
}

// windows lists the rows.
func (s *Subject) windows() []string {
	var windows []string
	for _, scene := range s.Scenes {
		for _, window := range scene.Windows {
			if !slices.Contains(windows, window) {
				windows = append(windows, window)
			}
		}
	}
	if s.CrashIn != "" {
		windows = append(windows, duringRecovery)
	}
	if len(s.Grammar.Fields) == 0 {
		return windows
	}
	return append(windows, otherWorkloads)
}

// SceneNames lists the names of the scenes.
func (s *Subject) SceneNames() []string {
	var names []string
	for _, scene := range s.Scenes {
		names = append(names, scene.Name)
	}
	return append(names, Generated)
}

// HasScene reports whether a plan may name a scene.
func (s *Subject) HasScene(name string) bool {
	hasName := func(scene Scene) bool { return scene.Name == name || scene.Control == name || scene.Apart == name }
	return name == Generated || slices.ContainsFunc(slices.Concat(s.Scenes, s.Unlisted), hasName)
}

// compares reports whether runs are compared with references. The workload is then all that the
// subject can be asked, so there is no checkup, and no claim excuses a call that hangs.
func (s *Subject) compares() bool { return s.Learn != nil }

func (s *Subject) workers() []string { return slices.Concat(s.Workers...) }

func (s *Subject) isWorker(process string) bool {
	return slices.ContainsFunc(s.Workers, func(group []string) bool { return slices.Contains(group, process) })
}

// ReplicasOf lists a process and its replicas.
func (s *Subject) ReplicasOf(process string) []string {
	for _, group := range s.Workers {
		if slices.Contains(group, process) {
			return group
		}
	}
	return []string{process}
}

// isServer reports whether the user has added a process, as one does for a broker.
func (s *Subject) isServer(process string) bool {
	return !s.isWorker(process) && !slices.Contains(s.Helpers, process)
}
