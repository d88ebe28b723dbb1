// Package digest tells states of simulated worlds apart, so that nothing is run twice that has the
// same future. Equal states have equal sums on every machine.
package digest

import "github.com/cespare/xxhash/v2"

// Sum is a running hash of 64 bits. The zero value is that of nothing.
type Sum uint64

// Numbers adds numbers.
func (s Sum) Numbers(numbers ...int64) Sum {
	for _, n := range numbers {
		s = (s ^ Sum(n)).mixed()
	}
	return s
}

// mixed is the finalizer of SplitMix64 (Steele, Lea and Flood, 2014): every bit changes half of
// them.
func (s Sum) mixed() Sum {
	s += 0x9E3779B97F4A7C15
	s = (s ^ s>>30) * 0xBF58476D1CE4E5B9
	s = (s ^ s>>27) * 0x94D049BB133111EB
	return s ^ s>>31
}

// Text adds a text.
func (s Sum) Text(text string) Sum { return s.Numbers(int64(xxhash.Sum64String(text))) }

// Flags adds up to 64 truth values. Where their count can differ, add it as a number.
func (s Sum) Flags(flags ...bool) Sum {
	bits := int64(0)
	for i, is := range flags {
		if is {
			bits |= 1 << i
		}
	}
	return s.Numbers(bits)
}
