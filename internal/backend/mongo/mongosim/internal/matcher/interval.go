package matcher

import "github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"

// Interval is the half-open range [Start, End) of index keys.
type Interval struct{ Start, End string }

// ExtendPrefixes returns every prefix followed by every point. It may modify prefixes.
func ExtendPrefixes(prefixes []string, points []Span, descending bool) []string {
	if len(prefixes) == 1 && len(points) == 1 {
		prefixes[0] += OrientKey(points[0].low, descending)
		return prefixes
	}
	out := make([]string, 0, len(prefixes)*len(points))
	for _, prefix := range prefixes {
		for _, p := range points {
			out = append(out, prefix+OrientKey(p.low, descending))
		}
	}
	return out
}

// OrientKey converts an ascending key to the given direction.
func OrientKey(key string, descending bool) string {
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
		low, high, lowOpen, highOpen = OrientKey(s.high, true), OrientKey(s.low, true), s.highOpen, s.lowOpen
	}
	i := Interval{prefix + low, prefix + high}
	if lowOpen {
		i.Start += bsonval.MaxSuffix
	}
	if !highOpen {
		i.End += bsonval.MaxSuffix
	}
	return i
}
