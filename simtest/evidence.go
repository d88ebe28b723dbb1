package simtest

import (
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
)

// Mark identifies a line of the timeline that [Process.Mark] has added.
type Mark struct{ event int } // a journal index, plus one

// Mark is [Process.Note] for a line that a check may [World.Cite].
func (p *Process) Mark(text string) (mark Mark) {
	if p != nil {
		p.contact.Report(text, func() { mark.event = len(p.world.core.Journal().Events) })
	}
	return mark
}

// Cite names the lines that a check's error is about, and returns the error. The timeline of the
// failure always has them, and what happened around the last few. Call it in the check.
func (w *World) Cite(err error, marks ...Mark) error {
	if err == nil {
		return nil
	}
	citation := journal.Citation{Error: err.Error()}
	for _, mark := range marks {
		if mark.event > 0 {
			citation.Events = append(citation.Events, mark.event-1)
		}
	}
	w.core.Journal().Citations = append(w.core.Journal().Citations, citation)
	return err
}

// maxEvidence limits the evidence to the last reports before the violation.
const maxEvidence = 4

// evidence returns the journal indexes of the events that explain a violation: those that its check
// has cited, or else the related reports, such as both executions of a job, and each reporter's
// preceding write, such as its claim of the job.
func evidence(j *journal.Journal, v finding.Violation) (events []int) {
	for _, citation := range j.Citations {
		if len(citation.Events) > 0 && strings.Contains(v.What, citation.Error) {
			return citation.Events
		}
	}
	lastWrite := map[int]int{} // by process
	var reports [][]int
	for i := range j.Events {
		event := &j.Events[i]
		if event.Step > v.Step {
			break
		}
		switch data := event.Data.(type) {
		case journal.Changer:
			lastWrite[event.Process] = i
		case *journal.Remark:
			if !isAbout(data.Text, v) {
				continue
			}
			report := []int{i}
			if write, is := lastWrite[event.Process]; is {
				report = []int{write, i}
				delete(lastWrite, event.Process)
			}
			reports = append(reports, report)
		}
	}
	for _, report := range reports[max(0, len(reports)-maxEvidence):] {
		events = append(events, report...)
	}
	return events
}

var punctuation = strings.NewReplacer(":", "", ",", "", ";", "")

// isAbout reports whether a remark, such as "▶ did job-1", names the invariant or something in the
// violation's message.
func isAbout(remark string, v finding.Violation) bool {
	parts := strings.SplitN(remark, " ", 3)
	if len(parts) < 3 || parts[2] == "" {
		return false
	}
	return parts[2] == v.Property || strings.Contains(" "+punctuation.Replace(v.What)+" ", " "+punctuation.Replace(parts[2])+" ")
}
