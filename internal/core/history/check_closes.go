package history

import "fmt"

// poolGrowth is how many connections a pool may have added while its calls were held up.
const poolGrowth = 32

// Closes finds a process that ends with many more connections than it had when the workload began.
func Closes(f *Facts) []Harm {
	if !f.Final {
		return nil
	}
	samples := filter(f.Entries, func(e Entry) bool { return e.Kind == Connections })
	var before int64
	for _, e := range samples {
		if e.At == samples[0].At {
			before = max(before, e.Number)
		} else if e.Number > 2*before+poolGrowth {
			what := fmt.Sprintf("%s ends with %d open connections, and no worker had more than %d at first", e.Actor.Process, e.Number, before)
			return misbehaves(Leaks, what, e.At)
		}
	}
	return nil
}
