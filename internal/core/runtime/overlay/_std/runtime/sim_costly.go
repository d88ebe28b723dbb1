package runtime

// Pure functions that are slow on purpose, such as password hashes, are computed once for all runs.
// No goroutine switches inside one, so a run is the same whether or not the cache has the result.

// simCostlyHooks returns nil unless the caller's next costly function may use the cache.
func simCostlyHooks() *SimCostlyHooks {
	gp := getg()
	w := simOf(gp)
	if w == nil || gp.sim.computing {
		return nil
	}
	return w.costly
}

func simCacheCostly(hooks *SimCostlyHooks) { simOf(getg()).costly = hooks }

// SimCaches reports whether the caller may use SimCached or SimCachedKey. It is false inside them,
// so a patched function can compute its result by calling itself.
func SimCaches() bool { return simCostlyHooks() != nil }

// SimCached returns the result of the named function for its arguments. compute returns nil if the
// function fails.
func SimCached(name string, numbers []int, inputs [][]byte, compute func() []byte) []byte {
	key := []byte(name)
	for _, number := range numbers {
		key = simAppendNumber(key, uint64(number))
	}
	for _, input := range inputs {
		SimAccessBuffer(input, false)
		key = append(simAppendNumber(key, uint64(len(input))), input...)
	}
	const longest = 1024
	hooks := simCostlyHooks()
	if known, ok := hooks.Load(key).(string); ok {
		return []byte(known)
	}
	var result []byte
	simCompute(func() { result = compute() })
	if len(result) > 0 && len(result) <= longest {
		hooks.Store(key, string(result))
	}
	return result
}

// SimCachedKey returns the key that generate makes if crypto/rand begins at a seed. The caller's
// own random numbers do not advance. The key must be immutable, or nil if generate fails.
func SimCachedKey(name string, bits int, seed uint64, generate func() any) any {
	hooks := simCostlyHooks()
	key := simAppendNumber(simAppendNumber([]byte(name), uint64(bits)), seed)
	result := hooks.Load(key)
	if result != nil {
		return result
	}
	gp := getg()
	stream := &simOf(gp).user
	if p := gp.sim.process; p != nil {
		stream = (*simStream)(&p.Random)
	}
	defer func(before simStream) { *stream = before }(*stream)
	*stream = simStream(seed)
	simCompute(func() { result = generate() })
	if result != nil {
		hooks.Store(key, result)
	}
	return result
}

// simCompute does not count the function's operations, which a run with the result would lack.
func simCompute(compute func()) {
	gp := getg()
	gp.sim.computing = true
	simSuspendCount()
	defer func() {
		simResumeCount()
		gp.sim.computing = false
	}()
	compute()
}

func simAppendNumber(key []byte, number uint64) []byte {
	for range 8 {
		key = append(key, byte(number))
		number >>= 8
	}
	return key
}

// SimReadRandom is behind crypto/rand. A salt takes its share of the ordinary stream too, so it
// does not change the process's other numbers.
func SimReadRandom(into []byte) {
	for i := range into {
		into[i] = byte(SimRand())
	}
	hooks := simCostlyHooks()
	if hooks == nil || !simMayCallHarness() {
		return
	}
	seed, isSalt := hooks.Salt(SimCurrent(), len(into))
	if !isSalt {
		return
	}
	stream := simStream(seed)
	for i := range into {
		into[i] = byte(stream.next())
	}
}
