package maps

// The order of a large map follows its hashes, which Go computes differently on each family of
// CPUs. Every 64-bit CPU gets the results of amd64 with AES here, on which most plans were kept.

import (
	"internal/byteorder"
	"unsafe"
)

// simBlock is the 16 bytes of an AES state, in little-endian order.
type simBlock struct{ low, high uint64 }

// simColumns is AES's SubBytes and MixColumns for the first byte of a column.
var simColumns [256]uint32

// SimInitHash fills simColumns. The runtime calls it before it makes any map.
func SimInitHash() {
	double := func(x uint8) uint8 { return x<<1 ^ x>>7*0x1b }
	var powers [255]uint8 // of 3, which generates AES's field
	for i, x := 0, uint8(1); i < len(powers); i, x = i+1, x^double(x) {
		powers[i] = x
	}
	set := func(x, inverse uint8) {
		spread := uint(inverse) ^ uint(inverse)<<1 ^ uint(inverse)<<2 ^ uint(inverse)<<3 ^ uint(inverse)<<4
		s := uint8(spread^spread>>8) ^ 0x63
		simColumns[x] = uint32(double(s)) | uint32(s)<<8 | uint32(s)<<16 | uint32(s^double(s))<<24
	}
	set(0, 0)
	for i := range len(powers) {
		set(powers[i], powers[(255-i)%255])
	}
}

func simColumn(a, b, c, d uint64) uint64 {
	x, y, z := simColumns[uint8(b>>8)], simColumns[uint8(c>>16)], simColumns[uint8(d>>24)]
	return uint64(simColumns[uint8(a)] ^ (x<<8 | x>>24) ^ (y<<16 | y>>16) ^ (z<<24 | z>>8))
}

// round is the instruction AESENC.
func (x simBlock) round(key simBlock) simBlock {
	a, b, c, d := x.low, x.low>>32, x.high, x.high>>32
	return key.xor(simBlock{simColumn(a, b, c, d) | simColumn(b, c, d, a)<<32, simColumn(c, d, a, b) | simColumn(d, a, b, c)<<32})
}

func (x simBlock) xor(y simBlock) simBlock { return simBlock{x.low ^ y.low, x.high ^ y.high} }

func (x simBlock) scramble() simBlock { return x.round(x) }

// simKey is a block of the key schedule that the overlay gives to the real instructions.
func simKey(i int) simBlock {
	return simBlock{uint64(2*i+1) * simGolden, uint64(2*i+2) * simGolden}
}

// simLoad pads with zeros.
func simLoad(data []byte) simBlock {
	if len(data) >= 16 {
		return simBlock{byteorder.LEUint64(data), byteorder.LEUint64(data[8:])}
	}
	var words [2]uint64
	for i, b := range data {
		words[i/8] |= uint64(b) << (i % 8 * 8)
	}
	return simBlock{words[0], words[1]}
}

// SimHashWord hashes a key of four or eight bytes.
func SimHashWord(word uint64, seed uintptr) uintptr {
	return uintptr(simBlock{uint64(seed), word}.round(simKey(0)).round(simKey(1)).round(simKey(2)).low)
}

// SimHash hashes memory in up to eight lanes of a block each. Half of them read from the start,
// and half from the end. Beyond 128 bytes all read from the end, and then absorb what is before it.
func SimHash(p unsafe.Pointer, seed, size uintptr) uintptr {
	data, n := unsafe.Slice((*byte)(p), size), int(size)
	start := simBlock{uint64(seed), uint64(uint16(n)) * 0x0001000100010001}
	if n == 0 {
		return uintptr(start.xor(simKey(0)).scramble().scramble().low)
	}
	lanes, hash := 1, uint64(0)
	for lanes < 8 && 16*lanes < n {
		lanes *= 2
	}
	for lane := range lanes {
		at := 16 * lane
		if n > 128 || 2*lane >= lanes {
			at = n - 16*(lanes-lane)
		}
		x := start.xor(simKey(lane)).scramble().xor(simLoad(data[at:]))
		for part := range (n - 1) / 128 {
			x = x.scramble().round(simLoad(data[128*part+16*lane:]))
		}
		hash ^= x.scramble().scramble().scramble().low
	}
	return uintptr(hash)
}
