package check

// The three guarantees of any queue. Each is judged by the trace of an experiment whose right
// answer is known, so it needs no knowledge of the queue's documents. A worker of the protocol has
// invariants for them instead.

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/reports"
)

// The names of the checks.
const (
	Convergence  = "convergence"
	Fencing      = "fencing"
	NextAttempt  = "next attempt"
	AttemptLimit = "attempt limit"
)

var statements = map[string]string{
	Convergence:  "Each job ends as it does without faults, and each worker takes work again.",
	Fencing:      "A holder that is held until another worker has its job cannot change that job afterwards.",
	NextAttempt:  "After a crash or an error the handler starts once more, however many workers wait.",
	AttemptLimit: "A job that kills its worker gets no more attempts than one that fails.",
}

// New returns a check that has passed, unless there is a problem.
func New(name, problem string) reports.Check {
	check := reports.Check{Name: name, Statement: statements[name]}
	if problem != "" {
		check.Violations = []reports.Violation{{What: problem}}
	}
	return check
}

// guaranteeChecks returns those that a run has put to the test. isOpen says that a stall of the
// machine leaves the answer open.
func guaranteeChecks(row string, run *history.Run, q *queue.Description, harms []harm) (checks []reports.Check, isOpen bool) {
	if run.Probed != "" || (!q.IsProtocol() && (!run.Settled || unfinishedJob(q, harms) != "")) {
		checks = append(checks, New(Convergence, whyNotConverged(run, q, harms)))
	}
	if q.IsProtocol() || run.Unreached != "" || run.Trace.FirstFault() < 0 {
		return checks, false
	}
	hasStalled := run.HasStalled()
	switch row {
	case rows.HeartbeatStall:
		problem, isAmbiguous := staleChange(run.Trace, q)
		end := slices.IndexFunc(run.Trace, func(s history.Step) bool { return s.IsStale && slices.Contains(q.Ends, s.Name) })
		// If the job has changed hands again before that end, the end has shown nothing.
		isLate := end >= 0 && countClaims(run.Trace[run.Trace.FirstFault():end], q) > max(1, q.Attempts)
		if problem == "" && (isLate || (end < 0 && hasStalled)) {
			isOpen = true
		} else if problem != "" || !isAmbiguous {
			checks = append(checks, New(Fencing, problem))
		}
	case rows.CrashDuringHandler, rows.CrashAfterError, rows.HandlerError:
		isMissing := slices.ContainsFunc(harms, func(h harm) bool { return h.isMissing() && !h.isOfAttempts })
		attempts, fewest, most := run.Trace.Count(history.HandlerStart), q.Attempts+1, q.Attempts+interrupted(run.Trace)
		count := fmt.Sprintf("expected %d attempts; saw %d", fewest, attempts)
		switch {
		case q.Attempts == 0:
		case attempts > most && (hasStalled || hasOutlivedLease(run, q)):
			isOpen = true
		case attempts > most:
			checks = append(checks, New(NextAttempt, "the handler has started too often: "+count))
		case attempts >= fewest:
			checks = append(checks, New(NextAttempt, ""))
		case isMissing || row == rows.CrashDuringHandler: // otherwise the handler has tried again by itself
			checks = append(checks, New(NextAttempt, "the handler has not started again: "+count))
		}
	}
	return checks, isOpen
}

func countClaims(trace history.Trace, q *queue.Description) (count int) {
	for _, step := range trace {
		if step.Kind == history.Command && q.IsClaim(step.Name) && step.Changes {
			count++
		}
	}
	return count
}

// hasOutlivedLease reports whether the attempt after the fault has lost its lease too, because its
// handler was slow. The next claim then comes about a lease later, and is no double retry.
func hasOutlivedLease(run *history.Run, q *queue.Description) bool {
	var claims []time.Duration
	for _, step := range run.Trace[run.Trace.FirstFault():] {
		switch {
		case step.Kind != history.Command || !step.Changes:
		case q.IsClaim(step.Name):
			claims = append(claims, step.At)
		case slices.Contains(q.Ends, step.Name) && len(claims) < 2:
			return false
		}
	}
	return len(claims) > 1 && claims[1]-claims[0] > run.Lease/2
}

// Stalled is the reason for a run whose answer is open.
const Stalled = "a stall of the machine may have changed the outcome"

// interrupted counts the handlers that the first fault has hit. A crash hits all of its process.
func interrupted(trace history.Trace) (count int) {
	fault := trace.FirstFault()
	for _, step := range trace[:fault] {
		if step.Kind == history.HandlerStart && step.IsBy(&trace[fault]) {
			count++
		}
	}
	return max(1, count)
}

func whyNotConverged(run *history.Run, q *queue.Description, harms []harm) string {
	switch {
	case run.Idled > 0:
		return fmt.Sprintf("%s has taken no job in %v after the fault, although only it could", run.Probed, run.Idled)
	case q.IsProtocol():
		return ""
	case !run.Settled:
		return "the workers have not come to rest"
	}
	return unfinishedJob(q, harms)
}

// unfinishedJob describes a job that lacks its end, or returns "".
func unfinishedJob(q *queue.Description, harms []harm) string {
	for _, h := range harms {
		isOfEnd := h.subject == h.source || q.Final[topField(h.source, h.subject)]
		if q.HoldsJobs(h.source) && isOfEnd && h.isMissing() && !h.isOfAttempts {
			return "a job has not ended as it does without a fault: " + h.line
		}
	}
	return ""
}

// staleChange describes the write with which a former holder has changed its job or the job's lock,
// or returns "". isOpen says that it has changed a job that cannot be told from others.
func staleChange(trace history.Trace, q *queue.Description) (problem string, isOpen bool) {
	fault := trace.FirstFault()
	holder := &trace[fault]
	type document struct{ collection, id string }
	takenBy := map[document]string{}
	rival := ""
	for _, step := range trace[fault:] {
		isJob := step.Collection == q.Jobs
		isLock := q.Has(step.Collection) && step.ID != ""
		if step.Kind != history.Command || !step.Changes || (!isJob && !isLock) {
			continue
		}
		key := document{step.Collection, step.ID}
		if !step.IsBy(holder) {
			rival = step.Process
			// Other workers share a counter or a log too, so a lock is what the rival has created,
			// or what the description names.
			if isJob || step.Creates || slices.Contains(q.Locks, step.Collection) {
				takenBy[key] = step.Process
			}
			continue
		}
		if q.IsClaim(step.Name) { // it holds a job again
			break
		}
		if !step.IsStale || step.Creates || q.IsRoutine(step.Name) {
			continue
		}
		_, hasUnknown := takenBy[document{step.Collection, ""}]
		switch isKnown := step.ID != "" && !hasUnknown; {
		case isKnown && takenBy[key] == "": // no other worker has touched that document
		case isKnown || q.Attempts == 1:
			return fmt.Sprintf("%s has changed the job with %q after %s had taken it over",
				step.Process, step.Name, cmp.Or(takenBy[key], rival, "another worker")), false
		default:
			isOpen = true
		}
	}
	return "", isOpen
}

// MayGiveUp reports whether a run's job need not end as it does without faults. A queue may limit
// the attempts, and it records each error.
func MayGiveUp(trial rows.Trial, trace history.Trace, q *queue.Description) bool {
	return trial.Name == rows.ErrorEveryTime || (trial.Name == rows.CrashEveryTime && !HasNoLimit(trace, q))
}

// HasNoLimit reports whether a job has got another attempt after all that were to fail.
func HasNoLimit(trace history.Trace, q *queue.Description) bool {
	return trace.Count(history.HandlerStart) > rows.MaxAttempts*max(1, q.Attempts)
}

// Limit compares the attempts of a job that kills its worker with those of one that fails.
func Limit(crashes, failures history.Trace, q *queue.Description) reports.Check {
	crashed, failed := crashes.Count(history.HandlerStart), failures.Count(history.HandlerStart)
	hasSucceeded := CountEffects(failures, q) > 0 // the handler has tried again by itself
	if HasNoLimit(failures, q) || hasSucceeded || crashed <= failed {
		return New(AttemptLimit, "")
	}
	return New(AttemptLimit, fmt.Sprintf("a job that fails is given up after %d attempts, but one that kills its worker got %d",
		failed, crashed))
}

// CountEffects counts the first steps of handlers that have had an effect.
func CountEffects(trace history.Trace, q *queue.Description) (count int) {
	for i, step := range trace {
		if step.Changes && slices.Contains(q.Starts, step.Name) && (!step.InTransaction || isCommitted(trace[i:])) {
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

// IsGuarantee reports whether a name is that of a check of this file.
func IsGuarantee(name string) bool { return statements[name] != "" }
