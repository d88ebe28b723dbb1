package sync

// A sync.Map is ranged in the order of its hashes, under a seed that it draws at its first use. A
// simulation sorts the entries itself if that use was not its own, or if a key has an address.

import (
	"cmp"
	"internal/abi"
	"internal/runtime/atomic"
	"internal/runtime/maps"
	"runtime"
	"slices"
	"unsafe"
)

var simStamps atomic.Uint64

// simStamp numbers the entries of all maps in their order of creation.
func simStamp() uint64 { return simStamps.Add(1) }

func simID() uint64 { return runtime.SimID() }

// simSeed returns the seed that the map would have if the running simulation had been its first
// user. Every operation calls it, since the first one decides.
func (ht *HashTrieMap[K, V]) simSeed() uintptr {
	if id := simID(); id == 0 || id == ht.simOwner {
		return ht.seed
	}
	return runtime.SimSharedSeed(uintptr(unsafe.Pointer(ht)))
}

func (i *indirect[K, V]) simEntries(all []*entry[K, V]) []*entry[K, V] {
	for j := range i.children {
		if n := i.children[j].Load(); n != nil && !n.isEntry {
			all = n.indirect().simEntries(all)
		} else if n != nil {
			for e := n.entry(); e != nil; e = e.overflow.Load() {
				all = append(all, e)
			}
		}
	}
	return all
}

// simRange is Range, and reports false if Go's own order will do.
func (ht *HashTrieMap[K, V]) simRange(yield func(K, V) bool) bool {
	if !runtime.SimOn() {
		return false
	}
	hasAddress := func(e *entry[K, V]) bool { return maps.SimHasAddress(abi.TypeFor[K](), unsafe.Pointer(&e.key)) }
	entries := ht.root.Load().simEntries(nil)
	if ht.simOwner == simID() && !slices.ContainsFunc(entries, hasAddress) {
		return false
	}
	type hashed struct {
		entry *entry[K, V]
		hash  uintptr
	}
	// A key with an address is hashed by its rank among those, in their order of insertion.
	slices.SortFunc(entries, func(a, b *entry[K, V]) int { return cmp.Compare(a.simStamp, b.simStamp) })
	all, seed, rank := make([]hashed, len(entries)), ht.simSeed(), uint64(0)
	for i, e := range entries {
		all[i] = hashed{e, ht.keyHash(unsafe.Pointer(&e.key), seed)}
		if hasAddress(e) {
			all[i].hash = maps.SimHashWord(rank, seed)
			rank++
		}
	}
	slices.SortStableFunc(all, func(a, b hashed) int { return cmp.Compare(a.hash, b.hash) })
	for _, next := range all {
		key, value, present := next.entry.key, next.entry.value, true
		if key == key { // a key with a NaN cannot be looked up, changed or deleted
			value, present = ht.Load(key)
		}
		if present && !yield(key, value) {
			break
		}
	}
	return true
}
