package check

// A pass is earned. It needs a reference in which the work has succeeded, data that can be
// compared, each planned fault, and a run in which each guarantee was at stake.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
)

// Gap is something that the table has not checked.
type Gap struct {
	// Name is a row, a guarantee, a field, or a word such as OfReference.
	Name string
	// Why also says what to do.
	Why string
	// IsFinal says that no line can accept the gap.
	IsFinal bool
	// Known is the user's line that accepts it, or empty.
	Known string
}

// OfReference names the gap of a job that has not succeeded without faults.
const OfReference = "reference"

// Line returns the line that accepts the gap.
func (g *Gap) Line() string { return unchecked + g.Name }

const unchecked = "unchecked "

// whyNotAtStake says what each guarantee needs.
var whyNotAtStake = map[string]string{
	Convergence: "no job has had to recover from a fault",
	Fencing: "no other worker has taken the job of a frozen one; if the lease is longer than the table waits, give --describe lease=DURATION, " +
		"and if only one process ever runs, --workers 1",
	NextAttempt: "no fault has left work for a next attempt, as when a job takes a single write; let the handler's effects show",
}

func (e *Evidence) gaps(v *Verdict) []Gap {
	all := slices.Clone(e.Gaps)
	add := func(gap Gap) {
		if !slices.ContainsFunc(all, func(other Gap) bool { return other.Name == gap.Name }) {
			all = append(all, gap)
		}
	}
	for _, row := range v.Rows {
		if row.Open != "" && !row.Trial.IsOptional {
			add(Gap{Name: row.Trial.Window(), Why: row.Open})
		}
	}
	isChecked := slices.ContainsFunc(v.Rows, func(row Row) bool { return row.HasRun() && row.Open == "" })
	isInterrupted := slices.ContainsFunc(e.Gaps, func(gap Gap) bool { return gap.IsFinal })
	for _, g := range v.Guarantees {
		isExempt := e.IsPartial || (g.Name == Fencing && e.IsAlone)
		lacksRun := g.Runs == 0 || (g.Name == Fencing && e.lacksRivalAtEnd())
		if lacksRun && g.Finding == nil && isChecked && !isExempt && !isInterrupted {
			add(Gap{Name: g.Name, Why: whyNotAtStake[g.Name]})
		}
	}
	for _, gap := range slices.Concat(e.gapsOfJob(), e.gapsOfData()) {
		add(gap)
	}
	for i := range all {
		if !all[i].IsFinal {
			all[i].Known = e.Known.Accepting(all[i].Line(), "")
		}
	}
	if !isChecked && !slices.ContainsFunc(all, func(gap Gap) bool { return gap.Known == "" }) {
		add(Gap{Name: "faults", Why: "no run has had its fault", IsFinal: true})
	}
	return all
}

// lacksRivalAtEnd reports whether nobody has taken the job of a worker that was frozen before its
// end. Earlier freezes say nothing of that write, since a worker may notice its loss in between.
func (e *Evidence) lacksRivalAtEnd() bool {
	run := e.runOf(rows.HeartbeatStall)
	return run != nil && !e.Queue.IsProtocol() && e.Queue.Finish != "" && !run.HasRival
}

// gapsOfJob asks whether the job of the reference is one that succeeds, and that stands for others.
func (e *Evidence) gapsOfJob() (all []Gap) {
	want := e.References[1]
	if want == nil {
		return nil
	}
	if q := e.Queue; len(q.Starts) == 0 && !q.IsProtocol() {
		all = append(all, Gap{Name: "handler", Why: rows.UnseenHandler + ", or name its first write with --describe handler=COMMAND. " +
			want.runs[0].Trace.AdviceOnFailure()})
	}
	if failing := e.runOf(rows.ErrorEveryTime); failing != nil && want.endsLike(failing) {
		all = append(all, Gap{Name: OfReference, Why: "without any fault, the job ends as one does whose handler always fails. " +
			want.runs[0].Trace.AdviceOnFailure()})
	}
	if several := e.References[rows.Batch]; several != nil {
		for _, call := range sharedKeys(want.runs[0].Data, several.runs[0].Data) {
			all = append(all, Gap{Name: "keys of " + call, Why: "different jobs have sent one idempotency key, so only the first job's call " +
				"has had an effect. If that is not meant, derive the key from the job's ID"})
		}
	}
	return all
}

// endsLike takes a run whose handler has failed until the queue gave up. It reports whether the job
// of the reference has the same fields and the same status, and so has failed too.
func (r *Reference) endsLike(failing *history.Run) bool {
	isJob := func(record history.Record) bool { return record.Source == r.q.Jobs }
	isGivenUp := CountEffects(failing.Trace, r.q) == 0 && failing.Trace.Count(history.HandlerStart) > 1
	return isGivenUp && slices.ContainsFunc(failing.Data.Records, isJob) && !slices.ContainsFunc(r.compare(failing.Data), func(h harm) bool {
		isOfEffect := h.isMissing() && !r.q.Has(h.source)
		return !isOfEffect && h.how != outcome.Higher && h.how != outcome.OtherValue
	})
}

// gapsOfData names what cannot be compared.
func (e *Evidence) gapsOfData() (all []Gap) {
	add := func(why string, names ...string) {
		for _, name := range names {
			all = append(all, Gap{Name: name, Why: fmt.Sprintf("this cannot be compared, since %s; leave it out with --ignore %q", why, name)})
		}
	}
	for _, jobs := range []int{1, rows.Batch} {
		if want := e.References[jobs]; want != nil {
			add("it differs between runs without faults", want.varying...)
			add("both a job and idle workers write it", want.sharedWithIdle()...)
		}
	}
	for _, source := range e.Queue.Statistics {
		all = append(all, Gap{Name: source, Why: fmt.Sprintf("a timer writes it after a job, even after one that fails, so a crash loses it. "+
			"If that is your data, write it before the job's end. If it is statistics, give --ignore %q", source)})
	}
	for _, result := range e.Results {
		add("it is too large, or no two runs have the same events", result.Run.Data.Unlisted...)
		for _, source := range e.Queue.Tallies {
			if writesTo(result.Run.Trace.Work(), source) > writesTo(e.Queue.Life, source)*result.Trial.Jobs() && !e.References[1].ignored.Has(source) {
				all = append(all, Gap{Name: source, Why: fmt.Sprintf("each claim adds to it, so a second attempt has added again. If that is "+
					"your data, write it with the job's end. If it is a log of attempts, give --queue %q", source)})
			}
		}
	}
	return all
}

// sharedWithIdle names what the control without a job would hide of the job: a field that both
// write, and a call or a document that looks the same but comes in the midst of each job.
func (r *Reference) sharedWithIdle() (names []string) {
	first := r.runs[0]
	for _, record := range first.Data.Records {
		for _, step := range first.Trace.Work() {
			for _, c := range step.Changed {
				for _, field := range c.Fields {
					if _, isDate := record.Dates[field]; c.RecordID == record.RecordID && !isDate && !r.q.IsLeftOut(c.Source) && r.q.Idle.Writes(&record, field) {
						names = append(names, c.Source+"."+field)
					}
				}
			}
		}
	}
	for _, name := range r.amidWork(first.Trace) {
		if !slices.ContainsFunc(r.runs, func(run *history.Run) bool { return !slices.Contains(r.amidWork(run.Trace), name) }) {
			names = append(names, name)
		}
	}
	return slices.DeleteFunc(names, r.ignored.Has)
}

// amidWork names the sources of the background between two steps that follow each other at once.
func (r *Reference) amidWork(trace history.Trace) (sources []string) {
	var last history.Step
	var between []string
	for _, step := range trace {
		switch {
		case step.IsWork():
			if step.At-last.At < time.Second && step.IsBy(&last) {
				sources = append(sources, between...)
			}
			last, between = step, nil
		case !step.IsBackground || !step.IsBy(&last):
		case step.Shape != "":
			between = append(between, step.Name)
		case step.Changes && step.Collection != "" && !r.q.Has(step.Collection):
			between = append(between, step.Collection)
		}
	}
	return sources
}

// WhyFailed says why the job of a run without faults has not succeeded, or returns "".
func WhyFailed(run *history.Run, q *queue.Description) string {
	trace, work := run.Trace, run.Trace.Work()
	var published []string
	for _, step := range trace {
		if step.Process == history.Publisher && step.Changes && !slices.Contains(published, step.Collection) {
			published = append(published, step.Collection)
		}
	}
	rejected := slices.IndexFunc(trace, func(s history.Step) bool {
		return s.IsRejected && !slices.ContainsFunc(work, func(other history.Step) bool { return other.Name == s.Name && other.Changes })
	})
	failed := slices.IndexFunc(trace, func(s history.Step) bool { return s.Fails })
	var why string
	switch retried := trace.Retried(); {
	case trace.Restarting() != "":
		why = trace.Restarting() + " keeps exiting by itself, but must run until SIGTERM"
	case rejected >= 0:
		why = fmt.Sprintf("%s gets the status %s, so it has no effect that could be compared; check the call and your mock, "+
			"or leave the call out with --ignore %[1]q", trace[rejected].Name, trace[rejected].Result)
	case retried != nil:
		why = fmt.Sprintf("the job is attempted again after %q, so its handler fails", retried.Name)
	case len(work) > 0 && run.Settled:
		return ""
	case len(work) > 0:
		why = fmt.Sprintf("the workers do not come to rest, and keep sending %q, as they do if the job fails each time; "+
			"if a timer writes to the job's documents, leave its fields out with --ignore", work[len(work)-1].Name)
	case failed >= 0:
		why = fmt.Sprintf("%q of %s fails with %s; if the model lacks a feature, give --mongodb local=1",
			trace[failed].Name, trace[failed].Process, trace[failed].Result)
	case len(published) == 0:
		return "the publisher has exited without writing a job; it must wait for its writes, and use the connection string that it is given"
	default:
		why = fmt.Sprintf("the publisher has written to %s, but the workers, which poll %s, have written and called nothing for it",
			strings.Join(published, ", "), strings.Join(q.Polls(), ", "))
	}
	return "without any fault, " + why + ". " + trace.AdviceOnFailure()
}
