package mongosim

import (
	"slices"
	"sort"
)

// oplog is the sequence of all writes. It is stored in chunks, so that growing it copies no
// entries.
type oplog struct {
	chunks  [][]Entry
	length  int
	first   int     // earlier entries were trimmed
	created []Entry // the trimmed Create entries
}

// chunkBits is log2 of the number of entries in a chunk.
const chunkBits = 5

func (o *oplog) at(n int) *Entry { return &o.chunks[n>>chunkBits][n&(1<<chunkBits-1)] }

func (o *oplog) last() *Entry { return o.at(o.length - 1) }

// add appends an entry and returns it.
func (o *oplog) add(e Entry) *Entry {
	chunk := o.length >> chunkBits
	if chunk == len(o.chunks) {
		o.chunks = append(o.chunks, make([]Entry, 0, 1<<chunkBits))
	}
	o.chunks[chunk] = append(o.chunks[chunk], e)
	o.length++
	return o.last()
}

// search returns the position of the first entry that matches. As for sort.Search, all later
// entries must match too.
func (o *oplog) search(match func(*Entry) bool) int {
	return o.first + sort.Search(o.length-o.first, func(i int) bool { return match(o.at(o.first + i)) })
}

// trim drops the chunks that end before position n.
func (o *oplog) trim(n int) {
	for ; o.first+1<<chunkBits <= n; o.first += 1 << chunkBits {
		chunk := &o.chunks[o.first>>chunkBits]
		for _, e := range *chunk {
			if e.Operation == Create {
				o.created = append(o.created, e)
			}
		}
		*chunk = nil
	}
}

// truncate drops the entries from position n on.
func (o *oplog) truncate(n int) {
	o.length = n
	chunks := (n + 1<<chunkBits - 1) >> chunkBits
	clear(o.chunks[chunks:])
	o.chunks = o.chunks[:chunks]
	if rest := n & (1<<chunkBits - 1); rest > 0 {
		o.chunks[chunks-1] = o.chunks[chunks-1][:rest]
	}
}

// since returns the entries from position n on.
func (o *oplog) since(n int) []Entry {
	if n == o.length {
		return nil
	}
	chunk := n >> chunkBits
	first := o.chunks[chunk][n&(1<<chunkBits-1):]
	if chunk == len(o.chunks)-1 {
		return slices.Clip(first)
	}
	return slices.Concat(append([][]Entry{first}, o.chunks[chunk+1:]...)...)
}
