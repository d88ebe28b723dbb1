package window

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
)

// Touch is what a call has done to the data.
type Touch struct {
	// Uses has its tables, collections or keys.
	Uses []operation.Use
	// Writes says that it is a write, and Changes that others can see an effect of it.
	Writes, Changes bool
	// MayWrite also holds for a call whose reply shows no effect, such as an HSET of a field that
	// exists, or a procedure in a transaction.
	MayWrite bool
	// Target is the chief one as the state names it, or the outside call. IsDurable says that the
	// call has changed that, and that its transaction has committed.
	Target    string
	IsDurable bool
	// HasFailed says that its caller has got an error.
	HasFailed bool
	// Reply is a store's own short text of it.
	Reply string
}

// Touches describes the calls of a run, by the indexes of their events.
func Touches(j *journal.Journal) map[int]Touch {
	t := &Trace{}
	t.read(j)
	durable := t.durableWrites(j.Statements)
	t.discountPolls()
	touches := map[int]Touch{}
	for _, s := range t.steps {
		touches[s.issued] = Touch{
			Uses: s.contested(), Writes: s.changes || s.Has(operation.Writes), Changes: s.changes, MayWrite: s.mayWrite(),
			Target: s.target(), IsDurable: durable[s], HasFailed: s.failure != "", Reply: s.result,
		}
	}
	return touches
}

// OnlyPolls reports whether nothing has happened after an event but calls that have succeeded, and
// have changed nothing. A heartbeat is a change.
func OnlyPolls(j *journal.Journal, after int) bool {
	recent := &journal.Journal{Processes: j.Processes, Events: j.Events[after+1:]}
	for _, event := range recent.Events {
		switch event.Data.(type) {
		case *journal.Fault, *journal.Life, *journal.End:
			return false
		}
	}
	t := &Trace{}
	t.read(recent)
	t.discountPolls()
	return !slices.ContainsFunc(t.steps, func(s *step) bool {
		changes := s.changes
		if s.Backend.Is(faultspec.Tables) { // whose commits count even if they are empty
			changes = s.Has(operation.Writes) && s.documents > 0
		}
		return !s.isReport() && (changes || s.failure != "")
	})
}
