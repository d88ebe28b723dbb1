//go:build race

package runtime

// simTable is a hash table whose keys are not 0. A map would call the race detector.
type simTable[V any] struct {
	entries []simEntry[V]
	used    int
}

type simEntry[V any] struct {
	value V
	key   uint64
}

//go:nosplit
func (t *simTable[V]) entry(key uint64) *simEntry[V] {
	for i := (key ^ key>>32) * 0x9e3779b97f4a7c15 >> 32; ; i++ {
		if e := &t.entries[i&uint64(len(t.entries)-1)]; e.key == key || e.key == 0 {
			return e
		}
	}
}

//go:nosplit
func (t *simTable[V]) find(key uint64) *V {
	if t.used > 0 {
		if e := t.entry(key); e.key != 0 {
			return &e.value
		}
	}
	return nil
}

// add returns the value of a key, which is zero at first.
func (t *simTable[V]) add(key uint64) *V {
	if old := t.entries; 2*t.used >= len(old) {
		t.entries = make([]simEntry[V], max(256, 2*len(old)))
		for _, e := range old {
			if e.key != 0 {
				*t.entry(e.key) = e
			}
		}
	}
	e := t.entry(key)
	if e.key == 0 {
		e.key = key
		t.used++
	}
	return &e.value
}
