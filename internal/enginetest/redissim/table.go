package redissim

import (
	"math/bits"
	"slices"
)

// table models the keyspace's hash table as far as SCAN can observe it: which bucket holds a key,
// and how buckets split and merge. It rehashes incrementally, one bucket per access, so two tables
// exist during a resize (Redis, dict.c: dictRehash).
type table struct {
	seed    uint64
	buckets [2][][]string
	// moved counts the buckets rehashed into the second table, or is -1 outside a resize.
	moved int
	used  int
}

// initialSize is the bucket count of a new table (DICT_HT_INITIAL_SIZE).
const initialSize = 4

// minFillPercent is the percentage below which a table shrinks (HASHTABLE_MIN_FILL).
const minFillPercent = 10

func newTable(seed uint64) *table {
	return &table{seed: seed, moved: -1, buckets: [2][][]string{make([][]string, initialSize)}}
}

// hash is seeded FNV-1a with a finalizer. Redis uses SipHash; callers must not depend on either.
func (t *table) hash(key string) uint64 {
	h := 14695981039346656037 ^ t.seed
	for i := range len(key) {
		h = (h ^ uint64(key[i])) * 1099511628211
	}
	h = (h ^ h>>33) * 0xff51afd7ed558ccd
	return h ^ h>>33
}

func slot(buckets [][]string, hash uint64) *[]string { return &buckets[hash&uint64(len(buckets)-1)] }

// add inserts a key that is not in the table.
func (t *table) add(key string) {
	t.rehashStep()
	if t.moved < 0 && t.used >= len(t.buckets[0]) {
		t.resize(t.used + 1)
	}
	into := 0
	if t.moved >= 0 {
		into = 1 // new keys go into the second table only
	}
	b := slot(t.buckets[into], t.hash(key))
	*b = slices.Insert(*b, 0, key)
	t.used++
}

// remove deletes a key that is in the table.
func (t *table) remove(key string) {
	t.rehashStep()
	for i := range t.buckets {
		if len(t.buckets[i]) == 0 {
			continue
		}
		b := slot(t.buckets[i], t.hash(key))
		if j := slices.Index(*b, key); j >= 0 {
			*b = slices.Delete(*b, j, j+1)
			t.used--
			break
		}
	}
	if size := len(t.buckets[0]); t.moved < 0 && size > initialSize && t.used*100/size < minFillPercent {
		t.resize(max(t.used, initialSize))
	}
}

func (t *table) resize(minSize int) {
	size := initialSize
	for size < minSize {
		size *= 2
	}
	if size != len(t.buckets[0]) {
		t.buckets[1], t.moved = make([][]string, size), 0
	}
}

// rehashStep moves one non-empty bucket, or skips up to ten empty ones.
func (t *table) rehashStep() {
	for range 10 {
		if t.moved < 0 {
			return
		}
		if t.moved == len(t.buckets[0]) {
			t.buckets[0], t.buckets[1], t.moved = t.buckets[1], nil, -1
			return
		}
		bucket := t.buckets[0][t.moved]
		t.buckets[0][t.moved] = nil
		t.moved++
		for _, key := range bucket {
			b := slot(t.buckets[1], t.hash(key))
			*b = slices.Insert(*b, 0, key)
		}
		if len(bucket) > 0 {
			return
		}
	}
}

// scan visits the keys at the cursor and returns the next cursor, or zero at the end. The cursor
// increments in reverse bit order, so visited buckets stay visited when they split or merge. A key
// present for the whole scan is visited at least once (Redis, dict.c: the comment on dictScan).
func (t *table) scan(cursor uint64, visit func(key string)) uint64 {
	t.rehashStep()
	small, large := t.buckets[0], t.buckets[0]
	if t.moved >= 0 {
		large = t.buckets[1]
		if len(small) > len(large) {
			small, large = large, small
		}
	}
	low, high := uint64(len(small)-1), uint64(len(large)-1)
	each(*slot(small, cursor), visit)
	if t.moved < 0 {
		return advance(cursor, low)
	}
	for { // all expansions of the small table's bucket in the large one
		each(*slot(large, cursor), visit)
		cursor = advance(cursor, high)
		if cursor&(low^high) == 0 {
			return cursor
		}
	}
}

func each(keys []string, visit func(string)) {
	for _, key := range keys {
		visit(key)
	}
}

func advance(cursor, mask uint64) uint64 {
	return bits.Reverse64(bits.Reverse64(cursor|^mask) + 1)
}
