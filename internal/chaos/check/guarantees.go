package check

// The three guarantees of any queue. Each is judged by who has changed which record and when, in
// every run that puts it at stake. A worker of the protocol has an observer's invariants instead.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
)

// The names of the checks.
const (
	Convergence  = "convergence"
	Fencing      = "fencing"
	NextAttempt  = "next attempt"
	AttemptLimit = "attempt limit"
	Closing      = "closing"
)

// Statements says what each of those checks asks.
var Statements = map[string]string{
	Convergence:  "Each job ends as it does without faults, and each worker takes work again.",
	Fencing:      "A worker that is frozen until another has its job cannot change that job afterwards.",
	NextAttempt:  "After a crash or an error the work starts once more, however many workers wait.",
	AttemptLimit: "A job that kills its worker gets no more attempts than one that fails.",
	Closing:      "After SIGTERM a worker keeps the lease of a running handler until it has finished or released it.",
}

// invariants has the guarantee that each check of the protocol's observer states.
var invariants = map[string]string{"I1": Convergence, "I2": Convergence, "recovery in time": Convergence, "I3": Fencing, "I6": NextAttempt}

// Stalled is the reason for a run whose answer is open.
const Stalled = "a stall of the machine may have changed the outcome"

// Guarantee sums up one of the three.
type Guarantee struct {
	Name string
	// Runs counts those in which it was at stake.
	Runs int
	// Finding is the first that breaks it, and Window has its run. One that is known comes last.
	Finding *Finding
	Window  string
}

func guaranteeOf(name string, all []Row) Guarantee {
	g := Guarantee{Name: name}
	for _, row := range all {
		if row.Open == "" && slices.Contains(row.AtStake, name) {
			g.Runs++
		}
		for _, f := range row.Findings {
			isFirst := g.Finding == nil || (g.Finding.Known != "" && f.Known == "")
			if isFirst && (f.Kind == name || invariants[f.Kind] == name) {
				g.Finding = &f
				g.Window = row.Trial.Window()
			}
		}
	}
	return g
}

// check notes that a guarantee was at stake, and adds the problem, if there is one.
func (r *Row) check(name, problem string) {
	if !slices.Contains(r.AtStake, name) {
		r.AtStake = append(r.AtStake, name)
	}
	if problem != "" && !r.has(name, "") {
		r.Findings = append(r.Findings, Finding{Kind: name, What: problem})
	}
}

// checkGuarantees takes the harms that count. A job whose key was refused fails in every attempt,
// which says nothing about its queue.
func (e *Evidence) checkGuarantees(row *Row, harms []harm, isRefused bool) {
	run, q := row.Run, e.Queue
	if run.Idled > 0 {
		row.check(Convergence, fmt.Sprintf("%s has taken no job in %v after the fault, although only it could", run.Probed, run.Idled))
	}
	if q.IsProtocol() || row.Open != "" {
		return
	}
	kind, _ := row.Trial.Fault()
	if kind == faults.Freeze && run.HasRival {
		row.check(Fencing, staleChange(run.Trace, q))
	}
	if isRefused {
		return
	}
	want := e.References[1]
	switch stuck := slices.IndexFunc(harms, func(h harm) bool { return want.isStuck(h, run.Trace) }); {
	case !run.Settled:
		row.check(Convergence, "the workers have not come to rest")
	case stuck >= 0:
		row.check(Convergence, "a job has not ended as it does without a fault: "+harms[stuck].line)
	case row.IsCompared && run.Trace.FirstFault() >= 0:
		row.check(Convergence, "")
	}
	switch experiment := row.Trial.Experiment; {
	case experiment.IsSlow:
		row.check(Closing, lostWhileClosing(run.Trace, q, run.Lease))
	case row.Trial.Name == rows.CrashEveryTime:
		e.checkLimit(row)
	case experiment.Races:
		checkNextAttempt(row, q, slices.ContainsFunc(harms, harm.isMissing))
	}
}

// staleChange describes the write with which a frozen worker has changed a job or a lock that
// another had taken meanwhile, or returns "". It must overwrite what the other has written, or what
// a claim or an end does. Both workers may rightly write the service's own records.
func staleChange(trace history.Trace, q *queue.Description) string {
	fault := trace.FirstFault()
	holder := &trace[fault]
	taken := map[history.RecordID][]string{} // the fields that others have changed
	rival := ""
	for _, step := range trace[fault:].Work() {
		switch {
		case step.InTransaction && step.Name != history.Commit:
		case !step.IsBy(holder):
			for _, c := range step.Changed {
				if c.Source == q.Jobs || slices.Contains(q.Locks, c.Source) || ((rival == "" || q.IsRelayed) && q.Has(c.Source)) {
					taken[c.RecordID] = append(taken[c.RecordID], c.Fields...)
				}
			}
			rival = step.Process
		case q.IsClaim(step.Name): // it holds the job again
			return ""
		case !q.IsBesideJob(&step):
			overwrites := func(c history.Change) bool {
				fields, isTaken := taken[c.RecordID]
				return isTaken && !c.Creates && (c.Deletes || slices.ContainsFunc(c.Fields, func(field string) bool {
					return slices.Contains(fields, field) || q.Claimed[c.Source+"."+field] || q.Final[c.Source+"."+field]
				}))
			}
			if slices.ContainsFunc(step.Changed, overwrites) {
				return fmt.Sprintf("%s has changed the job with %q after %s had taken it over", step.Process, step.Name, rival)
			}
		}
	}
	return ""
}

const noNextAttempt = "no worker has taken the job again"

// checkNextAttempt looks at a crash, an error, or a race without a fault. isMissing says that the
// data lacks something.
func checkNextAttempt(row *Row, q *queue.Description, isMissing bool) {
	trace := row.Run.Trace
	fault := trace.FirstFault()
	problem := startsTwice(trace, q, row.Run.Lease)
	switch {
	case problem != "" && row.Run.HasStalled():
		row.Open = Stalled
	case problem != "":
		row.check(NextAttempt, problem)
	case fault < 0:
	case slices.ContainsFunc(trace[fault:].Work(), func(s history.Step) bool { return (!s.IsBy(&trace[fault]) && q.IsTakeover(&s)) || q.IsClaim(s.Name) }):
		row.check(NextAttempt, "")
	case isMissing && trace.Work().CountOf(q.Finish) == 0:
		row.check(NextAttempt, noNextAttempt)
	}
}

// startsTwice describes a call or an end that more attempts have sent after the fault than the job
// has of them, or returns "". An attempt begins with a claim, or with whatever a worker changes
// first, and one process may run several. One that outlives its lease is rightly followed by
// another.
func startsTwice(trace history.Trace, q *queue.Description, lease time.Duration) string {
	fault := trace.FirstFault()
	takes := map[string]history.Trace{}   // by actor: the step that has begun each attempt
	senders := map[string]history.Trace{} // by name: the beginnings of the attempts that have sent it
	sent := map[[2]string]int{}           // by actor and name
	var finishedAt time.Duration
	for _, step := range trace[max(0, fault):] {
		if !step.Writes || step.IsBackground || step.Process == history.Publisher {
			continue
		}
		own, key := takes[step.Actor()], [2]string{step.Actor(), step.Name}
		isVictim := fault >= 0 && step.IsBy(&trace[fault])
		isTake := q.IsClaim(step.Name) || (!isVictim && q.IsTakeover(&step) && (len(own) == 0 || step.Name == own[0].Name))
		if isTake && step.Kind == history.Command && step.Changes {
			takes[step.Actor()] = append(own, step)
		}
		earlier, usual := senders[step.Name], q.Life.CountOf(step.Name)
		if usual == 0 || sent[key] >= len(own) || (step.Kind != history.Call && step.Name != q.Finish) {
			continue
		}
		take := own[sent[key]]
		sent[key]++
		senders[step.Name] = append(earlier, take)
		if len(earlier) >= usual {
			last := earlier[len(earlier)-1]
			if (take.At-last.At).Abs() < lease/2 || (finishedAt > 0 && finishedAt < take.At) {
				return fmt.Sprintf("the job has run twice: an attempt of %s and one of %s have both sent %q", last.Process, step.Process, step.Name)
			}
		}
		if step.Name == q.Finish && step.Changes && len(earlier)+1 == usual {
			finishedAt = step.At
		}
	}
	return ""
}

// lostWhileClosing takes a run whose worker has got SIGTERM in a slow handler. If it had renewed
// its lease until then, this describes how it has lost the job without giving it up. Otherwise it
// is "".
func lostWhileClosing(trace history.Trace, q *queue.Description, lease time.Duration) string {
	fault := trace.FirstFault()
	holder, before := &trace[fault], trace[:fault].Work()
	isRenewal := func(s history.Step) bool { return q.Renews(&s) && s.At-before[0].At >= lease/10 }
	if !slices.ContainsFunc(before, isRenewal) || slices.ContainsFunc(before, func(s history.Step) bool { return !s.IsBy(holder) && q.IsTakeover(&s) }) {
		return ""
	}
	rival := ""
	for _, step := range trace[fault:] {
		switch {
		case !step.IsBy(holder):
			if step.IsWork() && q.IsTakeover(&step) && rival == "" {
				rival = step.Process
			}
		case rival == "" && step.IsWork() && q.Has(step.Collection) && before.CountOf(step.Name) == 0: // it has released the job
			return ""
		case rival != "" && step.Writes && !step.IsBackground && !q.IsClaim(step.Name) && !q.IsBesideJob(&step):
			return fmt.Sprintf("%s has stopped renewing its lease at SIGTERM, and sent %q after %s had taken the job", step.Process, step.Name, rival)
		}
	}
	return ""
}

// checkLimit compares the attempts of a job that kills its worker with those of one that fails.
func (e *Evidence) checkLimit(crashing *Row) {
	failing, q := e.runOf(rows.ErrorEveryTime), e.Queue
	if failing == nil || e.References[1].dueLater(failing.Data) != "" {
		return
	}
	crashed, failed := crashing.Run.Trace.Count(history.HandlerStart), failing.Trace.Count(history.HandlerStart)
	hasSucceeded := CountEffects(failing.Trace, q) > 0 // the handler has tried again by itself
	problem := ""
	if !HasNoLimit(failing.Trace, q) && !hasSucceeded && crashed > failed {
		problem = fmt.Sprintf("a job that fails is given up after %d attempts, but one that kills its worker got %d", failed, crashed)
	}
	crashing.check(AttemptLimit, problem)
}

// runOf returns the run of a row, or nil if that has not had its fault.
func (e *Evidence) runOf(row string) *history.Run {
	for _, result := range e.Results {
		if result.Trial.Name == row && result.Run.Trace.FirstFault() >= 0 {
			return result.Run
		}
	}
	return nil
}

// mayGiveUp reports whether a run's job need not end as it does without faults. A queue may limit
// the attempts, and it records each error.
func mayGiveUp(trial *rows.Trial, trace history.Trace, q *queue.Description) bool {
	return trial.Name == rows.ErrorEveryTime || (trial.Name == rows.CrashEveryTime && !HasNoLimit(trace, q))
}

// HasNoLimit reports whether a job has got another attempt after all that were to fail.
func HasNoLimit(trace history.Trace, q *queue.Description) bool {
	return trace.Count(history.HandlerStart) > rows.MaxAttempts*max(1, q.Attempts)
}

// CountEffects counts the first steps of handlers that have had an effect.
func CountEffects(trace history.Trace, q *queue.Description) (count int) {
	for i, step := range trace {
		if step.Changes && !step.IsBackground && slices.Contains(q.Starts, step.Name) && (!step.InTransaction || isCommitted(trace[i:])) {
			count++
		}
	}
	return count
}

// isCommitted reports whether the process of a trace's first step commits before its next handler
// starts.
func isCommitted(trace history.Trace) bool {
	write := &trace[0]
	for _, step := range trace[1:] {
		switch {
		case !step.IsBy(write):
		case step.Name == history.Commit && !step.Fails:
			return true
		case step.Kind == history.HandlerStart:
			return false
		}
	}
	return false
}
