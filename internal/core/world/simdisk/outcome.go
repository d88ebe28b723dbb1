package simdisk

// What a power loss leaves of a file's unsynced changes.

import "math/rand/v2"

// sector is the unit that a disk writes atomically.
const sector = 512

// Outcome selects one of the states that a power loss may leave. Every number from RandomOutcomes
// on is a seed.
type Outcome int

// The outcomes that find most bugs.
const (
	NothingSurvives Outcome = iota
	NamesSurvive            // and truncations, but no data
	LastWriteTorn           // all else survives
	RandomOutcomes
)

// change is a write, or with nil data a new size.
type change struct {
	offset int64
	data   []byte
}

func (c change) end() int64 { return c.offset + int64(len(c.data)) }

// sizeAfter returns the size of a file after the change.
func (c change) sizeAfter(size int64) int64 {
	if c.data == nil {
		return c.offset
	}
	return max(size, c.end())
}

// chooser makes the choices of one power loss.
type chooser struct {
	Outcome
	random *rand.Rand
	// tearsFirst lets the first write to an empty file be torn too.
	tearsFirst bool
}

func newChooser(o Outcome) chooser {
	return chooser{Outcome: o, random: rand.New(rand.NewPCG(uint64(o), 0))}
}

// names returns how many of a disk's changes of names survive. A journal commits them in order.
func (c chooser) names(count int) int {
	switch c.Outcome {
	case NothingSurvives:
		return 0
	case NamesSurvive, LastWriteTorn:
		return count
	}
	return c.random.IntN(count + 1)
}

// sizes returns how many of the changes have reached the file's size, and whether the next is torn.
func (c chooser) sizes(changes []change) (kept int, torn bool) {
	switch c.Outcome {
	case NothingSurvives:
		return 0, false
	case NamesSurvive:
		for kept < len(changes) && changes[kept].data == nil {
			kept++
		}
		return kept, false
	case LastWriteTorn:
		if last := len(changes) - 1; last >= 0 && changes[last].data != nil {
			return last, true
		}
		return len(changes), false
	}
	kept = c.random.IntN(len(changes) + 1)
	return kept, kept < len(changes) && c.random.IntN(2) == 0
}

// overwrites returns how many of the changes have reached one sector.
func (c chooser) overwrites(kept, count int) int {
	switch c.Outcome {
	case NothingSurvives, NamesSurvive, LastWriteTorn:
		return kept
	}
	return [...]int{0, count, c.random.IntN(count + 1)}[c.random.IntN(3)]
}

// tear returns the part of a write that reaches a file of the given size.
func (c chooser) tear(write change, size int64) []byte {
	length := int64(len(write.data))
	first, last := write.offset/sector+1, (write.end()-1)/sector // the boundaries inside
	switch {
	case size == 0 && !c.tearsFirst, length == 0: // databases such as bbolt rely on their first write
		return nil
	case first <= last && c.Outcome == LastWriteTorn:
		return write.data[:(first+last)/2*sector-write.offset]
	case first <= last:
		return write.data[:(first+c.random.Int64N(last-first+1))*sector-write.offset]
	case write.end() <= size, write.offset%sector == 0, sector%length == 0 && write.offset%length == 0:
		return nil
	}
	// Simulated logs are short. In a longer one, some record of this kind crosses a boundary.
	return write.data[:length/2]
}

// survivor returns what a power loss leaves of a file. Sizes reach the disk in order, and after the
// data that they cover. Overwritten sectors reach it in any order.
func (c chooser) survivor(durable *content, changes []change) content {
	kept, torn := c.sizes(changes)
	size, reached := durable.size, map[int64]int{} // by sector: how many changes
	reach := func(from, to int64, i int) {
		for s := from / sector; s*sector < to; s++ {
			reached[s] = i + 1
		}
	}
	for i, write := range changes[:kept] {
		if write.data != nil && write.end() > size {
			reach(max(write.offset, size), write.end(), i)
		}
		size = write.sizeAfter(size)
	}
	if torn {
		if part := (change{changes[kept].offset, c.tear(changes[kept], size)}); len(part.data) > 0 {
			reach(part.offset, part.end(), kept)
			size = part.sizeAfter(size)
		}
	}
	left, chosen := durable.clone(), map[int64]bool{}
	for i, write := range changes {
		if i < kept {
			left.resize(write.sizeAfter(left.size))
		} else if left.resize(size); write.data == nil {
			break // what follows a lost truncation went to other blocks
		}
		for at, end := write.offset, min(write.end(), left.size); at < end; {
			s := at / sector
			next := min((s+1)*sector, end)
			if !chosen[s] {
				chosen[s], reached[s] = true, max(reached[s], c.overwrites(kept, len(changes)))
			}
			if i < reached[s] {
				left.write(at, write.data[at-write.offset:next-write.offset])
			}
			at = next
		}
	}
	return left
}
