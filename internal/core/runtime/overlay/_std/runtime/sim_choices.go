package runtime

// The choices that the seed makes for a test. The harness learns of each, and may change it.

// simChoose returns the salt with which the harness changes a choice, or 0.
func simChoose(kind SimChoice, pc uintptr) uint64 {
	gp := getg()
	p := gp.sim.process
	if p == nil || p.Choosing == nil || gp.sim.choosing || !simMayCallHarness() {
		return 0
	}
	gp.sim.choosing = true
	salt := p.Choosing(kind, pc)
	gp.sim.choosing = false
	return salt
}

// simChosen returns the random number behind a choice, unless the harness changes it.
func simChosen(kind SimChoice, random uint64) uint64 {
	if salt := simChoose(kind, 0); salt != 0 {
		return simMix(random, salt)
	}
	return random
}

// SimSeeding is called when a generator gets a seed. A large one usually comes from the clock.
func SimSeeding(seed uint64) {
	if seed > 1<<30 {
		simChoose(SimGeneratorSeed, 0)
	}
}

// SimReseed returns the seed that a generator is to use in place of the given one.
func SimReseed(seed uint64) uint64 {
	if p := SimCurrent(); p != nil && p.Reseeding != nil && simMayCallHarness() {
		return p.Reseeding(seed)
	}
	return seed
}

// SimRanging is called before a range over a sync.Map, whose order is fixed by then.
func SimRanging() { simChoose(SimMapOrder, 0) }

// simChooseCase is called with the order in which a select polls its cases. The caller has the
// turn, so the channels need no lock.
func simChooseCase(cases []scase, order []uint16, sends int) {
	if p := SimCurrent(); p == nil || p.Choosing == nil {
		return
	}
	ready := 0
	for _, i := range order {
		if simIsReady(cases[i].c, int(i) < sends) {
			ready++
		}
	}
	if ready < 2 {
		return
	}
	salt := simChoose(SimSelectCase, 0)
	if salt == 0 {
		return
	}
	stream := simStream(salt)
	for i := range order {
		k := stream.next() % uint64(i+1)
		order[i], order[k] = order[k], order[i]
	}
}

func simIsReady(c *hchan, sends bool) bool {
	switch {
	case c.closed != 0:
		return true
	case sends:
		return c.recvq.first != nil || c.qcount < c.dataqsiz
	}
	return c.sendq.first != nil || c.qcount > 0
}
