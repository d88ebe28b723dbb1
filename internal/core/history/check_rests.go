package history

import "fmt"

// SpinCalls is more calls in a row, at one point, than any workload of a table asks for.
const SpinCalls = 250

// Rests finds a process that repeats a call without a pause. Before the workload, that may be a
// migration.
func Rests(f *Facts) []Harm {
	for i := range f.Entries {
		e := &f.Entries[i]
		if e.Kind == Streak && e.Number >= SpinCalls && len(f.Ops) > 0 && e.At.Time >= f.Ops[0].Offer.At.Time {
			return misbehaves(Spins, fmt.Sprintf("%s repeats its call at %s without a pause", e.Actor.Process, e.Text), e.At)
		}
	}
	return nil
}
