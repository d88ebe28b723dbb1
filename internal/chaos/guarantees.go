package chaos

// The three guarantees of any queue. Each is judged by the trace of an experiment whose right
// answer is known, so it needs no knowledge of the queue's documents. A worker of the protocol has
// invariants for them instead.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/reports"
)

// The names of the checks.
const (
	convergence  = "convergence"
	fencing      = "fencing"
	nextAttempt  = "next attempt"
	attemptLimit = "attempt limit"
)

var statements = map[string]string{
	convergence:  "Each job ends as it does without faults, and each worker that has had a fault takes work again.",
	fencing:      "A holder that is held until another worker has its job cannot change that job afterwards.",
	nextAttempt:  "After a crash or an error the handler starts once more, however many workers wait.",
	attemptLimit: "A job that kills its worker gets no more attempts than one that fails.",
}

// newCheck returns a check that has passed, unless there is a problem.
func newCheck(name, problem string) reports.Check {
	check := reports.Check{Name: name, Statement: statements[name]}
	if problem != "" {
		check.Violations = []reports.Violation{{What: problem}}
	}
	return check
}

// guaranteeChecks returns those that a round has put to the test. If a stall of the machine leaves
// the answer open, it marks the round as not reached.
func guaranteeChecks(row string, round *player.Round, life *player.Life, harms []harm) (checks []reports.Check) {
	if round.Probed != "" || (round.Foreign && (!round.Settled || unfinishedJob(life, harms) != "")) {
		checks = append(checks, newCheck(convergence, whyNotConverged(round, life, harms)))
	}
	if !round.Foreign || round.Unreached != "" || round.Trace.FirstFault() < 0 {
		return checks
	}
	hasStalled := round.Slow > round.Lease/2
	switch row {
	case player.HeartbeatStall:
		problem, isOpen := staleChange(round.Trace, life)
		end := slices.IndexFunc(round.Trace, func(s player.Step) bool { return s.IsStale && slices.Contains(life.Ends, s.Name) })
		// If the job has changed hands again before that end, the end has shown nothing.
		isLate := end >= 0 && countClaims(round.Trace[round.Trace.FirstFault():end], life) > max(1, life.Attempts)
		if problem == "" && (isLate || (end < 0 && hasStalled)) {
			round.Unreached = stalled
		} else if problem != "" || !isOpen {
			checks = append(checks, newCheck(fencing, problem))
		}
	case player.CrashDuringHandler, player.CrashAfterError, player.HandlerError:
		isMissing := slices.ContainsFunc(harms, func(h harm) bool { return h.isMissing() && !h.isOfAttempts })
		attempts, fewest, most := round.Trace.Count(player.HandlerStart), life.Attempts+1, life.Attempts+interrupted(round.Trace)
		count := fmt.Sprintf("expected %d attempts; saw %d", fewest, attempts)
		switch {
		case life.Attempts == 0:
		case attempts > most && (hasStalled || hasOutlivedLease(round, life)):
			round.Unreached = stalled
		case attempts > most:
			checks = append(checks, newCheck(nextAttempt, "the handler has started too often: "+count))
		case attempts >= fewest:
			checks = append(checks, newCheck(nextAttempt, ""))
		case isMissing || row == player.CrashDuringHandler: // otherwise the handler has tried again by itself
			checks = append(checks, newCheck(nextAttempt, "the handler has not started again: "+count))
		}
	}
	return checks
}

func countClaims(trace player.Trace, life *player.Life) (count int) {
	for _, step := range trace {
		if step.Kind == player.Command && step.Name == life.Claim && step.Changes {
			count++
		}
	}
	return count
}

// hasOutlivedLease reports whether the attempt after the fault has lost its lease too, because its
// handler was slow. The next claim then comes about a lease later, and is no double retry.
func hasOutlivedLease(round *player.Round, life *player.Life) bool {
	var claims []time.Duration
	for _, step := range round.Trace[round.Trace.FirstFault():] {
		switch {
		case step.Kind != player.Command || !step.Changes:
		case step.Name == life.Claim:
			claims = append(claims, step.At)
		case slices.Contains(life.Ends, step.Name) && len(claims) < 2:
			return false
		}
	}
	return len(claims) > 1 && claims[1]-claims[0] > round.Lease/2
}

const stalled = "a stall of the machine may have changed the outcome"

// interrupted counts the handlers that the first fault has hit. A crash hits all of its process.
func interrupted(trace player.Trace) (count int) {
	fault := trace.FirstFault()
	for _, step := range trace[:fault] {
		if step.Kind == player.HandlerStart && step.IsBy(&trace[fault]) {
			count++
		}
	}
	return max(1, count)
}

func whyNotConverged(round *player.Round, life *player.Life, harms []harm) string {
	switch {
	case round.Idled > 0:
		return fmt.Sprintf("%s has taken no job in %v after its fault, although only it could", round.Probed, round.Idled)
	case !round.Foreign:
		return ""
	case !round.Settled:
		return "the workers have not come to rest"
	}
	return unfinishedJob(life, harms)
}

// unfinishedJob describes a job that lacks its end, or returns "".
func unfinishedJob(life *player.Life, harms []harm) string {
	for _, h := range harms {
		isOfEnd := h.subject == h.source || life.Final[topField(h.source, h.subject)]
		if h.source == life.Collection && isOfEnd && h.isMissing() && !h.isOfAttempts {
			return "a job has not ended as it does without a fault: " + h.line
		}
	}
	return ""
}

// staleChange describes the write with which a former holder has changed its job or the job's lock,
// or returns "". isOpen says that it has changed a job that cannot be told from others.
func staleChange(trace player.Trace, life *player.Life) (problem string, isOpen bool) {
	fault := trace.FirstFault()
	holder := &trace[fault]
	type document struct{ collection, id string }
	takenBy := map[document]string{}
	rival := ""
	for _, step := range trace[fault:] {
		isJob := step.Collection == life.Collection
		isLock := slices.Contains(life.Queue, step.Collection) && step.ID != ""
		if step.Kind != player.Command || !step.Changes || (!isJob && !isLock) {
			continue
		}
		changed := document{step.Collection, step.ID}
		if !step.IsBy(holder) {
			rival = step.Process
			// Other workers share a counter or a log too, so a lock is what the rival has created.
			if isJob || step.Creates {
				takenBy[changed] = step.Process
			}
			continue
		}
		if step.Name == life.Claim { // it holds a job again
			break
		}
		if !step.IsStale || step.Creates || life.IsRoutine(step.Name) {
			continue
		}
		_, hasUnknown := takenBy[document{step.Collection, ""}]
		switch isKnown := step.ID != "" && !hasUnknown; {
		case isKnown && takenBy[changed] == "": // no other worker has touched that document
		case isKnown || life.Attempts == 1:
			return fmt.Sprintf("%s has changed the job with %q after %s had taken it over",
				step.Process, step.Name, cmp.Or(takenBy[changed], rival, "another worker")), false
		default:
			isOpen = true
		}
	}
	return "", isOpen
}

// mayGiveUp reports whether a round's job need not end as it does without faults. A queue may limit
// the attempts, and it records each error.
func mayGiveUp(trial player.Trial, trace player.Trace, life *player.Life) bool {
	return trial.Name == player.ErrorEveryTime || (trial.Name == player.CrashEveryTime && !hasNoLimit(trace, life))
}

// hasNoLimit reports whether a job has got another attempt after all that were to fail.
func hasNoLimit(trace player.Trace, life *player.Life) bool {
	return trace.Count(player.HandlerStart) > player.MaxAttempts*max(1, life.Attempts)
}

// limitCheck compares the attempts of a job that kills its worker with those of one that fails.
func limitCheck(crashes, errors player.Trace, life *player.Life) reports.Check {
	crashed, failed := crashes.Count(player.HandlerStart), errors.Count(player.HandlerStart)
	hasSucceeded := countEffects(errors, life) > 0 // the handler has tried again by itself
	if hasNoLimit(errors, life) || hasSucceeded || crashed <= failed {
		return newCheck(attemptLimit, "")
	}
	return newCheck(attemptLimit, fmt.Sprintf("a job that fails is given up after %d attempts, but one that kills its worker got %d",
		failed, crashed))
}

// guarantee is one line of a service's result.
type guarantee struct {
	title string
	// keys has its checks, and the protocol's invariants that state it.
	keys []string
	// rows must each have checked it in a foreign queue, and protocolRows in the protocol.
	rows, protocolRows []string
}

var guarantees = []guarantee{
	{
		title: "Convergence", keys: []string{convergence, "I1", "I2", "recovery in time"},
		rows:         []string{player.CrashBeforeHandler, player.CrashAfterSideEffect, player.DatabaseError},
		protocolRows: []string{player.CrashBeforeHandler, player.CrashAfterSideEffect, player.DatabaseError},
	},
	{
		title: "Fencing", keys: []string{fencing, "I3"},
		rows: []string{player.HeartbeatStall}, protocolRows: []string{player.HeartbeatStall},
	},
	{
		title: "One next attempt", keys: []string{nextAttempt, "I6"},
		rows:         []string{player.CrashDuringHandler, player.HandlerError},
		protocolRows: []string{player.CrashBeforeHandler, player.CrashAfterError},
	},
}

func (g *guarantee) isCheckedBy(check reports.Check) bool {
	return slices.Contains(g.keys, keyOf(&check))
}

// verdict says that the guarantee holds, is broken, or was not checked.
func (g *guarantee) verdict(all []*Report, isForeign bool) (line string, isChecked bool) {
	for _, known := range []bool{false, true} {
		for _, r := range all {
			checks, remark := r.Result.Checks, "BROKEN"
			if known {
				checks = r.accepted
				remark = "broken, and known"
			}
			i := slices.IndexFunc(checks, func(c reports.Check) bool { return g.isCheckedBy(c) && isViolated(c) })
			if i >= 0 {
				return fmt.Sprintf("%s: %s, in %s: %s", g.title, remark, r.window, checks[i].Violations[0].What), true
			}
		}
	}
	rows := g.protocolRows
	if isForeign {
		rows = g.rows
	}
	hasPassed := func(r *Report) bool {
		return slices.ContainsFunc(r.Result.Checks, func(c reports.Check) bool { return g.isCheckedBy(c) && !c.Vacuous() })
	}
	open := g.title + ": not checked"
	if slices.ContainsFunc(all, func(r *Report) bool { return r.Result.Skipped == "" && hasPassed(r) }) {
		open = g.title + ": checked only in part"
	}
	var counts, leftOut []string
	for _, row := range rows {
		i := slices.IndexFunc(all, func(r *Report) bool { return r.window == row })
		why := ""
		switch {
		case i < 0:
			leftOut = append(leftOut, row)
			continue
		case all[i].Result.Skipped != "":
			why = strings.TrimPrefix(strings.TrimPrefix(all[i].Result.Skipped, notCheckedPrefix), inconclusivePrefix)
		case isForeign && all[i].life.Attempts == 0 && g.keys[0] != convergence:
			why = "the number of handlers that start varies even without a fault"
		case !hasPassed(all[i]):
			why = "its run leaves the answer open"
		}
		if why != "" {
			return fmt.Sprintf("%s, since it needs %s: %s", open, row, why), false
		}
		counts = append(counts, fmt.Sprintf("%d in %s", all[i].attempts(), row))
	}
	if len(leftOut) > 0 {
		return open + ", since --only leaves out " + strings.Join(leftOut, " and "), false
	}
	if g.keys[0] == nextAttempt {
		return fmt.Sprintf("%s: holds; the attempts were %s", g.title, strings.Join(counts, " and ")), true
	}
	return g.title + ": holds", true
}
