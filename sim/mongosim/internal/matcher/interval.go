package matcher

import "github.com/fencepost-sim/fencepost/sim/mongosim/internal/bsonval"

// interval is a range of index keys, from the first to before the end.
type Interval struct{ Start, End string }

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

func Directed(key string, descending bool) string {
	if !descending {
		return key
	}
	b := []byte(key)
	bsonval.Invert(b)
	return string(b)
}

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
