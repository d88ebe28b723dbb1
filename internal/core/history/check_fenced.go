package history

import "fmt"

// Fenced finds an attempt that the late result of a stale one has stopped.
func Fenced(f *Facts) (harms []Harm) {
	for _, a := range f.Holds {
		if a.Result != Cancelled || a.isInDoubt(a.End.Time) {
			continue
		}
		if stale := f.StaleBefore(a.Key, a.End); stale != nil && stale != a {
			what := fmt.Sprintf("%s loses %s without any fault", a.Process, a.Key.Name)
			harms = append(harms, a.Key.harm(Unfenced, Fences, what+reportedLate(stale)))
		}
	}
	return harms
}
