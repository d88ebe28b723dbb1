//go:build race

package runtime

// simRaceSettle orders the caller after all that its process has done, as synctest.Wait does.
func simRaceSettle(gp *g) {
	w := simOf(gp)
	if w.races.classify == nil {
		return
	}
	me := w.races.threadOf(gp)
	for other := w.all.ptr(); other != nil; other = other.sim.next.ptr() {
		if t := other.sim.race.thread; t != nil && other != gp && other.sim.process == gp.sim.process {
			me.join(t)
			t.epoch++
		}
	}
	for _, t := range w.races.ended {
		me.join(t)
	}
}
