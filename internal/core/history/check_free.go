package history

import (
	"fmt"
	"time"
)

// Free finds a lock that stays without a holder. Recovery covers any holder. That a certain process
// is slow breaks only Rules.Fair, so otherwise it gets as long as a patient run would give it.
func Free(f *Facts) []Harm {
	var freed time.Duration
	for _, lock := range f.Keys {
		if lock.Count(Open) > 0 || lock.Abandoned != Open {
			return nil
		}
		freed = lock.freed()
	}
	if !f.IsOverdue(freed, f.Now) {
		return nil
	}
	harm := harmOfTurns(Halted, Recovers, "no process has got the lock "+f.within(), f.Holds[max(0, len(f.Holds)-1):]...)
	harm.Abandons = Lock
	switch owed := f.Owed(); {
	case !f.AwaitsTheRest():
	case len(owed) == 0:
		return nil
	case f.isFaultFree() && !f.Fair: // it may be a witness, or have a low priority
		harm.Breaks = None
		harm.What = owed[0] + " does not get the free lock while the others rest, so no run checks that each process can get it"
	case !f.Fair && !f.HangsWithoutTimeout() && !f.mayBackOff() && !f.IsOverdue(freed, f.Now-f.LongWait()):
		return []Harm{harmOfTurns(Late, None, owed[0]+" has not got the free lock within Claims.Recovery")}
	default:
		waited := f.Now - max(freed, f.Over())
		harm.What = fmt.Sprintf("%s is alive, but has not got the free lock for %v, even without a rival", owed[0], waited.Round(time.Second))
	}
	return []Harm{harm}
}
