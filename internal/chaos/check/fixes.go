package check

// The usual fix of each finding about a service.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/core/outbound"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/reports"
)

const fencedEnd = "a fenced end: let each claim store a new token, and put that token into the filter of every later write to the job"

const stableKey = "an idempotency key that stays the same across attempts, such as the job's ID with the call's name"

// fixes has them by a check's key, or by its harm to the data.
var fixes = map[string]string{
	Doubled: "an upsert by the job's ID, or one transaction for this write and the job's end",
	Lost:    "end the job only after this write, and let every attempt make it, or put both into one transaction",
	Undone:  "one transaction for the job's writes, or let every attempt repeat all of them",
	Changed: "derive the value from the job and not from the attempt, or use one transaction for this write and the job's end",

	Convergence:  "let a claim expire, and keep polling after an error",
	Fencing:      fencedEnd,
	"I3":         fencedEnd,
	NextAttempt:  "claim a job with one findOneAndUpdate, whose filter says that the job is free or that its lease has expired",
	AttemptLimit: "count an attempt in the claim, and check the limit there",
}

// FixOf takes a failed check, and all checks of its run. It returns "" if no fix is known.
func FixOf(failed *reports.Check, all []reports.Check, run *history.Run, isForeign bool) string {
	key, subject, ofData := SplitHarm(failed)
	if !ofData {
		return fixes[cmp.Or(failed.ID, failed.Name)]
	}
	isStuck := slices.ContainsFunc(all, func(c reports.Check) bool { return c.Name == Convergence && IsViolated(c) })
	cause := causeOfRepeat(run.Data, subject)
	reuse := relationOf(run.Data, subject, outbound.ReusedKey)
	call := relationOf(run.Data, subject, outbound.New).Call
	switch {
	case hasConflict(run.Trace) && key != Doubled:
		return "try again after the status 409: it says that a request with this key is still running, and may well succeed"
	case (key == Lost || key == Undone) && isStuck: // the work is missing because no attempt follows
		return fixes[Convergence]
	case key == Doubled && run.Trace.FirstFault() < 0 && isForeign:
		return fixes[NextAttempt]
	case state.HostOf(subject) == "":
		return fixes[key]
	case key == Changed && reuse.Match != outbound.New && reuse.Name() != reuse.Earlier.Record.Source:
		return "give each different call its own key, such as the job's ID with the call's name. If this provider keeps the keys " +
			"of its endpoints apart, give --idempotency-scope " + state.HostOf(subject) + "=endpoint"
	case key == Changed && reuse.Match != outbound.New:
		return "send the same request in every attempt, without a time or the attempt's number, and give each different call its own key"
	case key != Doubled && isReverted(run.Data, subject):
		return "let a retry repeat all writes to this resource, or none: check whether the work is done before the first"
	case key == Lost:
		return "end the job only after the call has succeeded, and let every attempt make it"
	case key == Doubled && cause.Match == outbound.ExpiredKey:
		return "let the receiver drop a repeat by the job's ID. A lease and a backoff well below " + inWords(cause.Call.KeyWindow()) +
			" help too, but not after a longer outage"
	case cause.Match == outbound.OtherContent:
		return "send the same body in every attempt: take a time or an ID from the job, and not from the attempt"
	case cause.Match == outbound.FreshKey:
		return stableKey + ". Each attempt has sent a new key, as an SDK does that draws its own"
	case strings.HasPrefix(subject, state.AnyMail+" "):
		return "SMTP has no idempotency key, so send through an API that has one, or record the mail before sending and accept a loss instead. " +
			"If your provider reads a key from a header of the mail, name that with --idempotency-header"
	case call != nil && call.Field("grant_type") != "":
		return "keep the token that a code has bought. If this grant uses nothing up, leave the call out with --ignore"
	case call != nil && call.IsGRPC():
		_, method, _ := strings.Cut(subject, " ")
		return stableKey + ". If the message has one, such as request_id, give the number of its field: --idempotency-field " + method + "=NUMBER"
	}
	return stableKey
}

// hasConflict reports whether a call has met a running request with its key.
func hasConflict(trace history.Trace) bool {
	return slices.ContainsFunc(trace, func(step history.Step) bool {
		point, ok := strings.CutPrefix(step.Name, fmt.Sprintf("%s %s ", faults.Conflict, faults.Before))
		return ok && step.Kind == history.Injection && state.HostOf(point) != ""
	})
}
