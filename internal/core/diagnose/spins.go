package diagnose

// Loops that a fault makes spin on a call, such as a dial that is refused at once. The world slows
// them down, so they cost a search little. In production they would flood the server.

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
)

// minSpinCalls is how many throttled calls at one point make a spin.
const minSpinCalls = 20

// spin is a stretch of a run in which a process has repeated a call without a pause.
type spin struct {
	process, point string
	calls          int
	lasts          time.Duration
	plan           faults.Plan
}

// Spins keeps the clearest spin of a search, whose runs are concurrent.
type Spins struct {
	mutex sync.Mutex
	worst spin
}

// Add looks at a run with faults. Code that is as busy without them only has much to do.
func (s *Spins) Add(baseline, j *journal.Journal, plan faults.Plan) {
	if len(plan.Faults) == 0 || len(j.Throttled) < minSpinCalls || len(baseline.Throttled) > 0 {
		return
	}
	found := spinIn(j)
	found.plan = plan
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if found.calls >= minSpinCalls && found.clearerThan(s.worst) {
		s.worst = found
	}
}

// Worst describes the clearest spin, or returns "". It is called after the last run.
func (s *Spins) Worst() string { return s.worst.String() }

// spinIn returns the call that is the most frequent while the world throttles a run.
func spinIn(j *journal.Journal) spin {
	first, last := j.Throttled[0], j.Throttled[len(j.Throttled)-1]
	counts := map[search.Visit]int{}
	var found spin
	for _, site := range search.Sites(j) {
		if !site.Call || site.Event < first || site.Event >= last {
			continue
		}
		key := search.Visit{Process: site.Process, Point: site.Point}
		counts[key]++
		if counts[key] > found.calls {
			found = spin{process: site.Process, point: site.Point, calls: counts[key], lasts: site.Time - j.Events[first].Time}
		}
	}
	return found
}

// clearerThan prefers few faults, and then many calls. It does not depend on the order of the runs.
func (s spin) clearerThan(other spin) bool {
	switch {
	case other.calls == 0:
		return true
	case len(s.plan.Faults) != len(other.plan.Faults):
		return len(s.plan.Faults) < len(other.plan.Faults)
	case s.calls != other.calls:
		return s.calls > other.calls
	}
	return s.plan.String() < other.plan.String()
}

// String returns "" for the zero value.
func (s spin) String() string {
	const longestPlan = 500
	if s.calls == 0 {
		return ""
	}
	return fmt.Sprintf("%s repeats its call at %s without a pause for %v, with the plan %q. If that is a retry, give it a delay",
		s.process, s.point, s.lasts.Round(10*time.Millisecond), clip.To(strings.TrimSpace(s.plan.String()), longestPlan))
}
