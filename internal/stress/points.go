package stress

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
)

// points samples the points that one run passes. Each line of code is as likely as any other,
// however often it runs.
type points[T any] struct {
	random *rand.Rand
	// key samples within the run, where a generator would draw from the test's own random numbers.
	key     digest.Sum
	visited int
	byLine  map[line]*sample[T]
	// recent caches byLine by the number of a line, since a busy run would mostly hash file names.
	recent  [64]*sample[T]
	samples []*sample[T]
}

// line identifies a point in the code, or an injection point.
type line struct {
	point, site string
	number      int
	next        int // the line that the goroutine has reached after it, if that is told apart
}

const lineFormat = "%q %q %d %d"

// MarshalText lets a line be a key of a map in a State.
func (l line) MarshalText() ([]byte, error) {
	return fmt.Appendf(nil, lineFormat, l.point, l.site, l.number, l.next), nil
}

// UnmarshalText is the inverse of MarshalText.
func (l *line) UnmarshalText(text []byte) error {
	_, err := fmt.Sscanf(string(text), lineFormat, &l.point, &l.site, &l.number, &l.next)
	return err
}

// earlyVisits is how many of the first visits to a line are kept.
const earlyVisits = 3

// sample has a few visits of a line. A loop may visit its lines thousands of times, but its first
// and last turns are those that meet the start and the end of other work.
type sample[T any] struct {
	line
	visits int
	// kept is a uniform sample, chosen by reservoir sampling.
	kept  [4]T
	early [earlyVisits]T
	last  T
}

// pick returns a visit, which is an early or the last one half of the time.
func (s *sample[T]) pick(random *rand.Rand) T {
	if s.visits <= len(s.kept) || random.IntN(2) == 0 {
		return s.kept[random.IntN(min(s.visits, len(s.kept)))]
	}
	if i := random.IntN(len(s.early) + 1); i < len(s.early) {
		return s.early[i]
	}
	return s.last
}

func newPoints[T any](random *rand.Rand) *points[T] {
	return &points[T]{random: random, key: digest.Sum(random.Uint64()), byLine: map[line]*sample[T]{}}
}

// sampleOf adds a sample for a new line.
func (p *points[T]) sampleOf(at line) *sample[T] {
	cached := &p.recent[(at.number+at.next)%len(p.recent)]
	if *cached != nil && (*cached).line == at {
		return *cached
	}
	if p.byLine[at] == nil {
		p.byLine[at] = &sample[T]{line: at}
		p.samples = append(p.samples, p.byLine[at])
	}
	*cached = p.byLine[at]
	return *cached
}

func (p *points[T]) add(at line, visit T) {
	p.visited++
	s := p.sampleOf(at)
	if s.visits < len(s.early) {
		s.early[s.visits] = visit
	}
	s.last = visit
	slot := s.visits
	if s.visits++; slot >= len(s.kept) {
		slot = int(uint64(p.key.Numbers(int64(p.visited))) % uint64(s.visits))
	}
	if slot < len(s.kept) {
		s.kept[slot] = visit
	}
}

// pick needs a visited point.
func (p *points[T]) pick() T {
	s := p.samples[p.random.IntN(len(p.samples))]
	return s.pick(p.random)
}

// leastTried is pick for the line that has been picked least often, which it counts in tries. So
// each line gets its turn before any gets a second.
func (p *points[T]) leastTried(tries map[line]int) T {
	start := p.random.IntN(len(p.samples))
	s := slices.MinFunc(slices.Concat(p.samples[start:], p.samples[:start]), func(a, b *sample[T]) int {
		return cmp.Or(tries[a.line]-tries[b.line], cmp.Compare(a.site, b.site))
	})
	tries[s.line]++
	return s.pick(p.random)
}

// rarest returns the kept visits of a few lines. A line that fewer runs have passed is chosen more
// often, since a run that passes it is a rarer chance. It counts the choices and the runs.
func (p *points[T]) rarest(tries, runs map[line]int) (visits []T) {
	const count = 4
	for _, s := range p.samples {
		runs[s.line]++
	}
	p.random.Shuffle(len(p.samples), func(i, k int) { p.samples[i], p.samples[k] = p.samples[k], p.samples[i] })
	slices.SortStableFunc(p.samples, func(a, b *sample[T]) int {
		return (1+tries[a.line])*runs[a.line] - (1+tries[b.line])*runs[b.line]
	})
	for _, s := range p.samples[:min(count, len(p.samples))] {
		tries[s.line]++
		visits = append(visits, s.kept[:min(s.visits, len(s.kept))]...)
	}
	return visits
}
