package crashtable

// What a front end says about its world.

import (
	"slices"
	"time"
)

// Subject describes the world of a front end.
type Subject struct {
	Title string
	// Scenes lists the workloads of the table.
	Scenes []Scene
	// CrashIn names a window with a During span. If it is set, the table has a last row whose
	// faults hit the recovery from a crash in that window.
	CrashIn string
	// Guarantees lists what the user has claimed.
	Guarantees []Guarantee
	// Recovery is the claimed time to recover. Faults outlast it.
	Recovery time.Duration
	// CallTimeout is the claimed time after which a call that gets no reply fails. Without it, a
	// call that never returns excuses any harm.
	CallTimeout time.Duration
	// Latency is the delay of each request and reply that must cost nobody a lease. Without it, the
	// table has no column for latency.
	Latency time.Duration
	// Workers names the processes that compete for work, and Helpers the front end's other ones.
	// Any further process is the user's, and counts as a server.
	Workers, Helpers []string
	// TableDespiteFailure asks for a table even if the run without a scene fails without any fault.
	TableDespiteFailure bool
	// Spans returns the windows of a scene's fault-free run, once that has ended.
	Spans func() []Span
}

// Scene is a short workload.
type Scene struct {
	Name string
	// Windows names the rows that show what the scene does without a fault. Its spans may also
	// be in the rows of earlier scenes.
	Windows []string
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
	return windows
}

// SceneNames lists the names of the scenes.
func (s *Subject) SceneNames() []string {
	var names []string
	for _, scene := range s.Scenes {
		names = append(names, scene.Name)
	}
	return names
}

// isServer reports whether the user has added a process, as one does for a broker.
func (s *Subject) isServer(process string) bool {
	return !slices.Contains(s.Workers, process) && !slices.Contains(s.Helpers, process)
}

// outage is the span of a fault that outlasts the subject's leases, and the reaping that follows.
func (s *Subject) outage() time.Duration { return (s.Recovery * 5 / 4).Round(time.Millisecond) }

// Patience is the further wait that tells what is late from what never happens. Reapers often run
// every ten minutes.
func (s *Subject) Patience() time.Duration { return max(15*time.Minute, 2*s.Recovery) }
