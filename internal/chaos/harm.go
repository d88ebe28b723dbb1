package chaos

// Words a service's violations for its owner: the harm, the topic and the process come first.

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// harms says what a failed check means for the service, by the check's key or its harm to the data.
var harms = map[string]string{
	check.Lost:    "a write is lost",
	check.Doubled: "a write is doubled",
	check.Undone:  "work is left undone",
	check.Changed: "the data differs",
	check.Extra:   "a fault leads to a further call",

	"I1":  "an event is never handled",
	"I2":  "an event is queued twice",
	"I3":  "a worker acts without its lease, so two can handle one event at once",
	"I4":  "the result of an event changes after it has ended",
	"I5":  "an at-most-once event is handled twice",
	"I6":  "a retry is missing, early or doubled",
	"I7":  "an ordered topic is handled out of order",
	"I9":  "more handlers run at once than allowed",
	"I10": "history is deleted too early, or never",
	"I11": "an event is handled again after its success",
	"I14": "the history contradicts the handler, so an event is repeated or dropped",
	"I15": "the replies about a lease contradict each other, so an attempt may run twice",
	"I16": "an event waits for a lease that was not released",

	check.Convergence:  "the queue leaves work undone",
	check.Fencing:      "the queue accepts a late write, which can overwrite a newer attempt",
	check.NextAttempt:  "the queue's retry is missing or doubled",
	check.AttemptLimit: "the queue ignores its limit of attempts after a crash",

	check.Closing:          "a deployment repeats or delays an event",
	"fairness":             "a failing topic keeps a healthy one waiting",
	"recovery in time":     "events are left undone",
	"as in the simulation": "an event has other attempts or effects than it should",
}

// dataStatement is that of each check of the data.
const dataStatement = "The service's documents and calls are those of a run without a fault, apart from IDs and times."

// explain words a finding about a service, and adds its fix and the line that accepts it. seen is
// nil unless the workers follow the protocol.
func (c *Config) explain(f check.Finding, window string, seen *observed) reports.Check {
	explained := reports.Check{Name: f.Name(), Statement: cmp.Or(check.Statements[f.Kind], dataStatement)}
	explained.Violations = []reports.Violation{{What: f.What, Story: strings.Join(f.Diff, "\n")}}
	if f.Check != nil {
		explained = *f.Check
		explained.Violations = slices.Clone(explained.Violations)
	}
	if c.Service.IsBuiltIn() {
		return explained
	}
	harm := harms[f.Kind]
	if state.HostOf(f.Subject) != "" {
		harm = strings.Replace(harm, "a write", "a call", 1)
	}
	var outcomes []scenarios.Outcome
	if seen != nil {
		outcomes = scenarios.Outcomes(seen.journal)
	}
	if f.Subject == "" && slices.ContainsFunc(outcomes, func(o scenarios.Outcome) bool { return o.Effects > 1 }) {
		harm += ", and an effect has happened twice"
	}
	for i := range explained.Violations {
		v := &explained.Violations[i]
		v.What = redact.Known(harm + whereOf(v, seen, outcomes) + ": " + v.What)
		v.Harm = strings.TrimSuffix(harm+": "+f.Subject, ": ")
		v.Fix = f.Fix
		if v.Fix != "" {
			v.Story += "\nfix: " + v.Fix
		}
		v.Story = strings.TrimSpace(redact.Known(v.Story)+"\n"+c.Known.Advice(f.Line(window))) + "\n"
	}
	return explained
}

// whereOf names the topic and the process of a violation, in parentheses.
func whereOf(v *reports.Violation, seen *observed, outcomes []scenarios.Outcome) string {
	if seen == nil {
		return ""
	}
	var where []string
	if topics := topicsOf(v, seen.journal, outcomes); len(topics) > 0 {
		where = append(where, "topic "+strings.Join(topics, " or "))
	}
	if process := processOf(v, seen.journal); process != "" {
		where = append(where, process)
	}
	if len(where) == 0 {
		return ""
	}
	return " (" + strings.Join(where, ", ") + ")"
}

// topicsOf returns the topic of a document that the violation names. Without one, it returns those
// of the events that have had trouble, or else all of the round.
func topicsOf(v *reports.Violation, j *journal.Journal, outcomes []scenarios.Outcome) []string {
	all, troubled := map[string]bool{}, map[string]bool{}
	started := map[string]bool{}
	for _, event := range j.Events {
		switch data := event.Data.(type) {
		case *journal.Write:
			if topic := document.Text(data.Document, "topic"); topic != "" && strings.Contains(v.What, data.Key) {
				return []string{topic}
			}
		case *journal.Publication:
			all[data.Topic] = true
		case *journal.Attempt:
			all[data.Topic] = true
			if event.Kind == journal.HandlerStarted && started[data.Event] {
				troubled[data.Topic] = true
			}
			started[data.Event] = true
		}
	}
	for _, o := range outcomes {
		all[o.Topic] = true
		if len(o.Attempts) != 1 || o.Status != "success" {
			troubled[o.Topic] = true
		}
	}
	delete(all, "")
	if len(troubled) > 0 {
		all = troubled
	}
	return slices.Sorted(maps.Keys(all))
}

// processOf returns the process of the violation's step, or else the one that the last fault has
// hit. It is empty if there is neither.
func processOf(v *reports.Violation, j *journal.Journal) string {
	own, hit := 0, 0
	for _, event := range j.Events {
		if event.Step == v.Step {
			own = event.Process
		}
		if event.Kind == journal.FaultStruck && (v.Step == 0 || event.Step <= v.Step) {
			hit = event.Process
		}
	}
	if process := cmp.Or(own, hit); process > 0 {
		return j.ProcessName(process)
	}
	return ""
}
