package check

// The usual fix of each finding about a service.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/core/outbound"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

const fencedEnd = "a fenced end: let each claim store a new token, and put that token into the filter of every later write to the job"

const durableClaim = "let one atomic claim keep the job in the store, under a lease, until its handler has succeeded, and let " +
	"another attempt take it once that has expired. A library may have an option for that, such as a late acknowledgement"

const stableKey = "an idempotency key that stays the same across attempts, such as the job's ID with the call's name"

const onceOnly = "one transaction for this write and the job's end, or store the job's ID with the same update, and filter by its absence"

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
	Closing:      "renew the lease until the handler has ended, also after SIGTERM",
}

// fixOf takes a finding with its row, and returns "" if no fix fits.
func fixOf(f *Finding, row *Row, harms []harm, q *queue.Description) string {
	key, subject, run := f.Kind, f.Subject, row.Run
	if f.What == noNextAttempt || (q.IsRelayed && key == Convergence) {
		return durableClaim
	}
	if q.IsRelayed && key == NextAttempt {
		return "claim a job with one statement or script, which checks that the job is free or that its lease has expired"
	}
	if subject == "" {
		return fixes[key]
	}
	h := harms[slices.IndexFunc(harms, func(h harm) bool { return h.kind == key && h.subject == subject })]
	fault, _ := row.Trial.Fault()
	cause := causeOfRepeat(run.Data, subject)
	reuse := relationOf(run.Data, subject, outbound.ReusedKey)
	call := relationOf(run.Data, subject, outbound.New).Call
	isCall := state.HostOf(subject) != ""
	isUsual := slices.ContainsFunc(q.Life, func(s history.Step) bool { return slices.Contains(s.Sources(), h.source) })
	switch {
	case key == Extra:
		return fmt.Sprintf("if it undoes the job's work, send it only when no attempt will follow. If it only reports the error, give --ignore %q", subject)
	case fault == faults.Conflict && state.HostOf(row.Trial.Step) != "" && key != Doubled:
		return "try again after the status 409: it says that a request with this key is still running, and may well succeed"
	case h.isMissing() && row.has(Convergence, ""): // the work is missing because no attempt follows
		return fixOf(&Finding{Kind: Convergence}, row, harms, q)
	case key == Doubled && run.Trace.FirstFault() < 0 && !q.IsProtocol():
		return fixOf(&Finding{Kind: NextAttempt}, row, harms, q) + ". If only one process ever runs, give --workers 1"
	case !isCall && fault == faults.Freeze && !h.isMissing() && endsWith(q, h.source):
		return fencedEnd + ". Roll back if that filter finds no job"
	case !isCall && slices.Contains(q.Tallies, h.source):
		return "write it with the job's end, and not with its claim, which each attempt repeats"
	case !isCall && !isUsual:
		return fmt.Sprintf("only a fault leads to this write. If it only notes the error, give --ignore %s", subject)
	case !isCall && h.risesByOne:
		return fmt.Sprintf("if it only counts calls or attempts, as a rate limit does, give --ignore %s. Otherwise %s", subject,
			"use one transaction for this write and the job's end")
	case !isCall && h.how == outcome.IsSet:
		return fmt.Sprintf("let the attempt that succeeds clear it. If it only notes an attempt, give --ignore %s", subject)
	case !isCall && h.how == outcome.Lower && writesTo(run.Trace.Work(), h.source) > writesTo(q.Life, h.source)*row.Trial.Jobs():
		return "it was subtracted twice, so use " + onceOnly
	case !isCall && key == Doubled && subject != h.source:
		return onceOnly
	case !isCall:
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
	case key == Changed:
		return "send the same request in every attempt: take its values from the job, and not from the attempt"
	case key == Doubled && cause.Match == outbound.ExpiredKey:
		return "let the receiver drop a repeat by the job's ID. A lease and a backoff well below " + InWords(cause.Call.KeyWindow()) +
			" help too, but not after a longer outage"
	case cause.Match == outbound.OtherContent:
		return "send the same body in every attempt: take a time or an ID from the job, and not from the attempt"
	case cause.Match == outbound.FreshKey && fault == faults.LoseReply:
		return stableKey + ". Keep it after an error too, since a call whose answer is lost may have had its effect"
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

// endsWith reports whether the step that ends a job also writes a source.
func endsWith(q *queue.Description, source string) bool {
	return slices.ContainsFunc(q.Life, func(s history.Step) bool {
		return slices.Contains(s.Sources(), source) && slices.Contains(s.Sources(), q.Jobs) && source != q.Jobs && !q.IsClaim(s.Name)
	})
}
