package history

import (
	"fmt"
	"time"
)

// Punctual finds a delayed job that starts early. It allows for timestamps in whole seconds, and
// for any fault that may change a clock.
func Punctual(f *Facts) (harms []Harm) {
	for _, job := range f.jobs() {
		op := job.Ops[0]
		if len(job.Holds) == 0 || f.clocksMayBeWrong() {
			continue
		}
		if early := op.Submitted.Time + op.Offer.Span - job.Holds[0].Begin.Time; early > time.Second {
			what := fmt.Sprintf("%s starts %v before its delay of %v is over", job.Name, rounded(early), op.Offer.Span)
			harms = append(harms, job.harm(Early, Waits, what))
		}
	}
	return harms
}
