package world

// Random is SplitMix64 (Steele, Lea and Flood, "Fast Splittable Pseudorandom Number Generators",
// 2014): tiny, fast, and the same on every machine and with every version of Go.
type Random struct{ state uint64 }

// NewRandom returns one of the seed's independent streams.
func NewRandom(seed, stream uint64) Random {
	r := Random{seed}
	r.state = r.Next() ^ (stream * 0xD1342543DE82EF95)
	return r
}

func (r *Random) Next() uint64 {
	r.state += 0x9E3779B97F4A7C15
	z := r.state
	z = (z ^ z>>30) * 0xBF58476D1CE4E5B9
	z = (z ^ z>>27) * 0x94D049BB133111EB
	return z ^ z>>31
}

// below returns a number from 0 to n-1.
func (r *Random) below(n int) int { return int(r.Next() % uint64(n)) }
