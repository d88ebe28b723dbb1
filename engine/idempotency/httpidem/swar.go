package httpidem

import (
	"encoding/binary"
	"math/bits"
)

// These helpers scan eight bytes at a time (SWAR). Byte by byte, scanning a megabyte of JSON would
// take several times as long as hashing it. A mask has the high bit set in each matching byte.

const (
	ones     = 0x0101010101010101
	highBits = 0x80 * ones
)

// loadWord returns the first eight bytes, little-endian and zero-padded.
func loadWord(text []byte) uint64 {
	if len(text) >= 8 {
		return binary.LittleEndian.Uint64(text)
	}
	var w uint64
	for i, b := range text {
		w |= uint64(b) << (8 * i)
	}
	return w
}

// rangeMask marks the bytes of w from low to high. All bytes must be ASCII.
func rangeMask(w uint64, low, high byte) uint64 {
	return (w + ones*uint64(0x80-low)) &^ (w + ones*uint64(0x7F-high)) & highBits
}

// unescapedPrefixLen returns the number of bytes before the first quote, backslash or control
// character.
func unescapedPrefixLen(text []byte) (length int) {
	for ; ; length += 8 {
		w := loadWord(text[length:])
		quote, slash := w^ones*'"', w^ones*'\\'
		// A subtraction that borrows marks its byte, and possibly higher ones.
		marks := ((quote-ones)&^quote | (slash-ones)&^slash | (w-ones*0x20)&^w) & highBits
		if marks != 0 { // always true at the end of text, because of the zero padding
			return length + bits.TrailingZeros64(marks)/8
		}
	}
}

// needsFolding reports whether text has an uppercase or non-ASCII byte.
func needsFolding(text []byte) bool {
	for ; len(text) > 0; text = text[min(8, len(text)):] {
		if w := loadWord(text); w&highBits != 0 || rangeMask(w, 'A', 'Z') != 0 {
			return true
		}
	}
	return false
}

func commonPrefixLen(a, b []byte) (length int) {
	for limit := min(len(a), len(b)); length < limit; length += 8 {
		if differing := loadWord(a[length:]) ^ loadWord(b[length:]); differing != 0 {
			return min(limit, length+bits.TrailingZeros64(differing)/8)
		}
	}
	return min(len(a), len(b))
}
