package diagnose

// Where the real time of slow runs goes. A loop that never waits, in a shutdown or during a fault,
// can take a search's whole budget without being a violation.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Profile has one sample for each tick of a supervisor. A run that is shorter than a tick has none.
type Profile struct {
	mutex      sync.Mutex
	samples    int
	goroutines map[string]*hotSpot // by name, since replicas share their code
}

type hotSpot struct {
	host    string
	samples int
	lines   map[string]int
	// hashing counts the samples in a password's hash, which is a long loop, but no spin.
	hashing int
	// starting counts those in the start of an application, which is often slow without a spin.
	starting int
}

// Add counts one tick. A sample without a host is time that belongs to no process of the user's.
func (p *Profile) Add(sample simos.Sample, isStart bool) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.samples++
	if sample.Host == "" {
		return
	}
	if p.goroutines == nil {
		p.goroutines = map[string]*hotSpot{}
	}
	spot := cmp.Or(p.goroutines[sample.Goroutine()], &hotSpot{host: sample.Host, lines: map[string]int{}})
	p.goroutines[sample.Goroutine()] = spot
	spot.samples++
	spot.lines[sample.Line()]++
	if sample.HashesPassword() {
		spot.hashing++
	}
	if isStart {
		spot.starting++
	}
}

// Busiest names the line of the user's code that has the most samples so far, or returns "".
func (p *Profile) Busiest() string {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	var text string
	most := 0
	for _, name := range slices.Sorted(maps.Keys(p.goroutines)) {
		spot := p.goroutines[name]
		if spot.samples <= most {
			continue
		}
		most = spot.samples
		where := spot.host
		if 2*spot.starting > spot.samples {
			where = "the start of " + spot.host
		}
		text = fmt.Sprintf("time: %d%% in %s, mostly at %s", 100*spot.samples/p.samples, where, spot.busiestLine())
	}
	return text
}

func (s *hotSpot) busiestLine() string {
	return slices.MaxFunc(slices.Sorted(maps.Keys(s.lines)), func(a, b string) int { return s.lines[a] - s.lines[b] })
}

// Costliest describes the goroutine that has most of the samples, if they cover a good part of the
// budget. Otherwise it returns "". tick is the time between two samples.
func (p *Profile) Costliest(budget, tick time.Duration) string {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	for name, spot := range p.goroutines {
		if 2*spot.samples <= p.samples || time.Duration(spot.samples)*tick < max(budget/4, time.Second) {
			continue
		}
		if 2*spot.hashing > spot.samples {
			return fmt.Sprintf("slow runs have spent %d%% of their time hashing passwords in %s. "+
				"Lower the cost of the hash, or store a user whose hash has the lowest", 100*spot.hashing/p.samples, spot.host)
		}
		line := spot.busiestLine()
		if line == (simos.Sample{}).Line() { // such as the engine's work, which the user cannot change
			continue
		}
		if 2*spot.starting > spot.samples {
			return fmt.Sprintf("slow runs have spent %d%% of their time in the start of %s, mostly at %s. "+
				"Every run repeats that, so turn it off if the flow does not need it", 100*spot.samples/p.samples, spot.host, line)
		}
		return fmt.Sprintf("slow runs have spent %d%% of their time in %s, in %s, mostly at %s. "+
			"If that is a loop that does not wait, give it a pause", 100*spot.samples/p.samples, spot.host, name, line)
	}
	return ""
}
