// Package digest hashes the states of simulated worlds, so that a search can skip states that it
// has seen. Equal states have equal sums on every machine.
package digest

// Sum is a running 64-bit hash. The zero value is the hash of no input.
type Sum uint64

// Numbers adds numbers.
func (s Sum) Numbers(numbers ...int64) Sum {
	for _, n := range numbers {
		s = (s ^ Sum(n)).mix()
	}
	return s
}

// mix is the finalizer of SplitMix64 (Steele, Lea and Flood, 2014): each input bit flips about half
// of the output bits.
func (s Sum) mix() Sum {
	s += 0x9E3779B97F4A7C15
	s = (s ^ s>>30) * 0xBF58476D1CE4E5B9
	s = (s ^ s>>27) * 0x94D049BB133111EB
	return s ^ s>>31
}

// Text adds a string, by FNV-1a.
func (s Sum) Text(text string) Sum {
	hash := uint64(0xCBF29CE484222325)
	for i := range len(text) {
		hash = (hash ^ uint64(text[i])) * 0x100000001B3
	}
	return s.Numbers(int64(hash))
}

// Flags adds up to 64 booleans. If their count can vary, add it as a number too.
func (s Sum) Flags(flags ...bool) Sum {
	bits := int64(0)
	for i, set := range flags {
		if set {
			bits |= 1 << i
		}
	}
	return s.Numbers(bits)
}
