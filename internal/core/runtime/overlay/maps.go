package overlay

// mapEdits make the order of a range depend on the seed, and not on addresses or the CPU.
func mapEdits() map[string][]edit {
	const folder = "internal/runtime/maps/"
	// These two note each new key of a table, for sim_order.go.
	placed := replace("t.used++", "§; t.sim.last = t.simPlace(g, i)").repeated(anyTimes)
	added := edit{`(t\.simPlace\(g, i\)\n\s*m\.used\+\+)`, "${1}; t.simAdded(typ, m)", anyTimes}
	// A small map moves to its first table.
	grown := edit{`tab\.uncheckedPutSlot\w*\(.*\)`, "${0}; tab.simAdded(typ, m)", anyTimes}

	// A map that was filled before the simulation must have the same layout in every program.
	fixedKeys := replace("bootstrapRand()", "(uint64(i+1) * 0x9e3779b97f4a7c15)").repeated(2)
	// The instructions of arm64 give other hashes than those of amd64; see sim_hash.go.
	portable := replace("&& cpu.ARM64.HasAES", "&& false")
	all := map[string][]edit{
		"runtime/rand.go": {prologue("rand", "if w := simOf(getg()); w != nil { return w.maps }")},
		folder + "map.go": {
			replace("m.seed = uintptr(rand())", "m.seed = 1").repeated(4),
			grown, replace("m.clearSeq++", "§; m.simCleared()"),
			replace("m.dirPtr = unsafe.Pointer(&newDir[0])\n\t}", "§; m.simCloned()"),
		},
		folder + "table.go": {
			placed, added, replace("type table struct {", "§ sim simTable"),
			replace("t.used--", "§; t.simDeleted(typ, g, i)"),
			replace("newTable.uncheckedPutSlot(typ, hash, key, elem)", "§; newTable.simMoved(typ, t, i, j)").repeated(2),
			replace("m.replaceTable(newTable)", "newTable.sim.list = t.sim.list; §"),
			replace("m.installTableSplit(t, left, right)", "left.sim.list, right.sim.list = t.sim.list, t.sim.list; §"),
			// The fault map-order gives each range its own start.
			replace("it.entryOffset = rand()", "it.entryOffset = simOffset(typ, m.used)"),
			replace("it.clearSeq = m.clearSeq", "§; it.simInit()"),
			replace("if it.dirIdx < 0 {", "if it.dirIdx == simListed { it.simNext(); return }; §"),
		},
		"runtime/synctest.go": {replace("type synctestBubble struct {", "§ simSeeds *simSharedSeed;")},
		"internal/sync/hashtriemap.go": {
			replace("ht.initSlow()\n\t}", "§; ht.simSeed()"),
			replace("type HashTrieMap[K comparable, V any] struct {", "§ simOwner uint64"),
			replace("ht.seed = uintptr(runtime_rand())", "§; ht.simOwner = simID()"),
			replace("type entry[K comparable, V any] struct {\n\tnode[K, V]", "§; simStamp uint64"),
			replace("return &entry[K, V]{", "§ simStamp: simStamp(),"),
			{`(?s)(\nfunc \(ht \*HashTrieMap\[K, V\]\) Range\(.*?ht\.init\(\))`, "${1}; if ht.simRange(yield) { return }", 1},
		},
		folder + "runtime_alg.go": {fixedKeys, portable, prologue("AlgInit", "SimInitHash()")},
		folder + "runtime_hash64.go": {
			prologue("memHashFallback", "return SimHash(p, seed, s)"),
			prologue("memHash32Fallback", "return SimHashWord(uint64(k), seed)"),
			prologue("memHash64Fallback", "return SimHashWord(k, seed)"),
		},
	}
	for _, name := range []string{"runtime.go", "runtime_fast32.go", "runtime_fast64.go"} { // a string has no address
		all[folder+name] = []edit{placed, added, grown}
	}
	return all
}
