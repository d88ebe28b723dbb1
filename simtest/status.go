package simtest

// The one status of a result, and the reasons for which a pass vouches for less.

import (
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Status is the verdict of a search.
type Status string

// The statuses.
const (
	// Failed says that an invariant is violated, or that the test or its plan is at fault.
	Failed Status = "failed"
	// Passed says that the whole search found nothing.
	Passed Status = "passed"
	// PassedInPart says that nothing was found, but something was not searched, simulated or
	// checked, or the test is out of date. Report.Reasons says what. A strict gate fails on it.
	PassedInPart Status = "passed in part"
)

// conclude is called once, after the last run.
func (r *Report) conclude(o Options, err error) {
	if r.Status = Passed; err != nil || r.timedOut || (r.answer.Text != "" && !r.answer.IsGone) || len(r.failures)+len(r.NotTriggered)+len(r.Ineffective) > 0 {
		r.Status = Failed
	}
	if !simos.Available() {
		r.doubt(notSimulated())
	}
	for _, text := range r.NotSimulated {
		r.doubt("not simulated: " + text)
	}
	if r.Cut != "" {
		r.doubt(CutShort + r.Cut)
	} else if o.Plan == "" && r.Status != Failed && len(r.Tried) == 0 {
		r.doubt("no fault was injected")
	}
	for _, a := range r.Accepted {
		if a.Runs == 0 && r.unmet(a.Finding, o) == "" {
			r.doubt(goneStart + "{" + a.Finding.String() + "}")
		}
	}
	if r.Warning != "" {
		r.doubt(r.Warning)
	}
}

func (r *Report) doubt(reasons ...string) {
	if r.Reasons = append(r.Reasons, reasons...); r.Status == Passed && len(r.Reasons) > 0 {
		r.Status = PassedInPart
	}
}

// warn is for before conclude.
func (r *Report) warn(lines ...string) {
	r.Warning = strings.TrimSpace(r.Warning + "\n" + strings.Join(lines, "\n"))
}
