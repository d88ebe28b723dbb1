package diagnose

import (
	"fmt"
	"maps"
	"slices"
	"sync"
)

// Start counts the samples of a supervisor that fall into the start of the programs.
type Start struct {
	mutex   sync.Mutex
	samples int
	work    map[string]int
}

// Add takes what the programs were doing, or "" if that is unknown or the simulator's own work.
func (s *Start) Add(work string) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.samples++
	if work == "" {
		return
	}
	if s.work == nil {
		s.work = map[string]int{}
	}
	s.work[work]++
}

// Costliest returns a sentence about the work with the most samples, or "" if it has too few.
func (s *Start) Costliest() string {
	const minSamples, minPercent = 5, 10
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if len(s.work) == 0 {
		return ""
	}
	name := slices.MaxFunc(slices.Sorted(maps.Keys(s.work)), func(a, b string) int { return s.work[a] - s.work[b] })
	percent := 100 * s.work[name] / s.samples
	if s.work[name] < minSamples || percent < minPercent {
		return ""
	}
	return fmt.Sprintf("About %d%% of the programs' start is in %s", percent, name)
}
