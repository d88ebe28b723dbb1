package journal

import (
	"slices"
	"sync"
)

// memory is an arena for a journal's events and its most frequent payloads. Allocation is a fifth
// of the cost of short runs, so arenas are reused; see Recycle.
type memory struct {
	events   []Event
	advances slab[Advance]
	commands slab[Command]
	replies  slab[Reply]
	others   []interface{ clear() } // a slab for each type of Alloc
}

// slab allocates values in chunks. Their addresses are stable.
type slab[T any] struct {
	chunks []*[chunkSize]T
	used   int
}

const chunkSize = 256

func (s *slab[T]) alloc(value T) *T {
	if s.used == len(s.chunks)*chunkSize {
		s.chunks = append(s.chunks, new([chunkSize]T))
	}
	slot := &s.chunks[s.used/chunkSize][s.used%chunkSize]
	s.used++
	*slot = value
	return slot
}

func (s *slab[T]) clear() {
	for _, chunk := range s.chunks {
		clear(chunk[:min(s.used, chunkSize)])
		s.used -= min(s.used, chunkSize)
	}
}

var memoryPool sync.Pool

func (j *Journal) memory() *memory {
	if j.arena == nil {
		if j.arena, _ = memoryPool.Get().(*memory); j.arena == nil {
			j.arena = &memory{}
		}
	}
	return j.arena
}

// Advance copies a payload into the journal's arena, which is cheaper than allocating it.
func (j *Journal) Advance(a Advance) *Advance { return j.memory().advances.alloc(a) }

// Command copies a payload into the journal's arena.
func (j *Journal) Command(c Command) *Command { return j.memory().commands.alloc(c) }

// Reply copies a payload into the journal's arena.
func (j *Journal) Reply(r Reply) *Reply { return j.memory().replies.alloc(r) }

// Alloc copies a backend's payload into the journal's arena.
func (j *Journal) Alloc[T any](data T) *T {
	m := j.memory()
	for _, other := range m.others {
		if s, is := other.(*slab[T]); is {
			return s.alloc(data)
		}
	}
	m.others = append(m.others, &slab[T]{})
	return j.Alloc(data)
}

// grow doubles the capacity for events. append would add only a quarter, and copying would dominate
// the cost of a run.
func (j *Journal) grow() {
	if m := j.memory(); j.Events == nil && m.events != nil {
		j.Events, m.events = m.events, nil
		return
	}
	j.Events = slices.Grow(j.Events, max(512, len(j.Events)))
}

// Recycle empties the journal and releases its memory for reuse. Its events and their data must not
// be used afterwards.
func (j *Journal) Recycle() {
	events, m := j.Events, j.memory()
	j.Events, j.Citations, j.Workload, j.arena = nil, nil, nil, nil
	j.Goroutines, j.Settings = Scheduling{}, nil
	if cap(events) > maxRecycledEvents {
		return
	}
	clear(events) // release the documents
	m.events = events[:0]
	m.advances.clear()
	m.commands.clear()
	m.replies.clear()
	for _, other := range m.others {
		other.clear()
	}
	memoryPool.Put(m)
}

// maxRecycledEvents caps a reused arena at about 20 MB. Otherwise the longest of thousands of runs
// would pin hundreds of megabytes.
const maxRecycledEvents = 1 << 17
