package matcher

import "github.com/fencepost-sim/fencepost/sim/mongosim/internal/bsonval"

// Interval is the half-open range [Start, End) of index keys.
type Interval struct{ Start, End string }

// Extend returns every prefix followed by every point. It may modify prefixes.
func Extend(prefixes []string, points []Span, descending bool) []string {
	if len(prefixes) == 1 && len(points) == 1 {
		prefixes[0] += Directed(points[0].low, descending)
		return prefixes
	}
	out := make([]string, 0, len(prefixes)*len(points))
	for _, prefix := range prefixes {
		for _, p := range points {
			out = append(out, prefix+Directed(p.low, descending))
		}
	}
	return out
}

// Directed converts an ascending key to the given direction.
func Directed(key string, descending bool) string {
	if !descending {
		return key
	}
	b := []byte(key)
	bsonval.Invert(b)
	return string(b)
}

// Interval returns the range of keys that start with prefix and continue within the span.
func (s Span) Interval(prefix string, descending bool) Interval {
	low, high, lowOpen, highOpen := s.low, s.high, s.lowOpen, s.highOpen
	if descending {
		low, high, lowOpen, highOpen = Directed(s.high, true), Directed(s.low, true), s.highOpen, s.lowOpen
	}
	i := Interval{prefix + low, prefix + high}
	if lowOpen {
		i.Start += bsonval.Above
	}
	if !highOpen {
		i.End += bsonval.Above
	}
	return i
}
