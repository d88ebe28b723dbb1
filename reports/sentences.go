package reports

import (
	"cmp"
	"fmt"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// engineView describes events as steps of the delivery protocol.
type engineView struct {
	names     map[string]string // of events: E1, E2, …
	written   map[string]bool   // by key
	lastReply map[int]string    // of a guard's store, by process
}

func (t *engineView) name(event string) string {
	if t.names[event] == "" {
		t.names[event] = fmt.Sprintf("E%d", len(t.names)+1)
	}
	return t.names[event]
}

func (t *engineView) sentence(event *journal.Event) string {
	switch event.Kind {
	case journal.ProcessClosing, journal.Remarked:
		return ""
	case journal.TaskEnded:
		if problem := event.Data.(*journal.Problem).Error; problem != "" {
			return "✗ " + problem
		}
	case journal.ProcessClosed:
		return "closed"
	case journal.EngineClosing:
		return "closes its engine of group " + event.Data.(*journal.Closing).Group
	case journal.EngineClosed:
		if closed := event.Data.(*journal.Closing); closed.Error != "" {
			return "stops waiting for its engine of group " + closed.Group + ": " + closed.Error
		}
	case journal.Withheld:
		obstacle := event.Data.(*journal.Obstacle)
		return "✗ FAULT: notification about " + t.name(obstacle.Key) + ": " + string(obstacle.Fault.Kind)
	case journal.StreamFailed:
		return "change stream fails: " + event.Data.(*journal.Reply).Error
	case journal.ErrorReported:
		return "reports: " + strings.TrimPrefix(event.Data.(*journal.Problem).Error, "fencepost: ")
	case journal.HandlerStarted, journal.HandlerCancelled, journal.HandlerEnded, journal.ExecutionStarted, journal.ExecutionCancelled:
		return t.attempt(event.Kind, event.Data.(*journal.Attempt))
	case journal.EffectPerformed:
		effect := event.Data.(*journal.Effect)
		return fmt.Sprintf("● SIDE EFFECT %q with idempotency key %s, attempt %d", effect.Name,
			cmp.Or(t.names[effect.Key], effect.Key), effect.Number)
	case journal.EffectForgotten:
		effect := event.Data.(*journal.Effect)
		return fmt.Sprintf("○ side effect %q is rolled back: idempotency key %s, attempt %d", effect.Name,
			cmp.Or(t.names[effect.Key], effect.Key), effect.Number)
	case journal.Applied:
		return t.ifChanged(event.Process, describeReply(event.Data.(*journal.Reply)))
	case journal.ScriptRan:
		return t.ifChanged(event.Process, describeScript(event.Data.(*journal.Script)))
	case journal.Wrote:
		return t.describeWrite(event.Data.(*journal.Write))
	case journal.Expired:
		write := event.Data.(*journal.Write)
		return "retention removes " + write.Collection + " " + write.Key
	}
	return timeline.Describe(event)
}

// attempt describes an event of a handler or of a guarded execution.
func (t *engineView) attempt(kind journal.Kind, a *journal.Attempt) string {
	name, cause := t.name(a.Event), strings.TrimPrefix(a.Error, "fencepost: ")
	switch kind {
	case journal.HandlerStarted:
		return fmt.Sprintf("▶ handler starts: %s, attempt %d", name, a.Number)
	case journal.HandlerCancelled:
		return fmt.Sprintf("✂ context of the handler is cancelled: %s, attempt %d, %s", name, a.Number, cause)
	case journal.HandlerEnded:
		return fmt.Sprintf("■ handler returns: %s, attempt %d, %s", name, a.Number, handlerResult(a.Error))
	case journal.ExecutionCancelled:
		return fmt.Sprintf("✂ context of the guarded execution is cancelled: %s, %s", name, cause)
	}
	if a.Claim.Token == "" {
		return "▷ guarded execution starts: " + name
	}
	return fmt.Sprintf("▷ guarded execution starts: %s, fence %d", name, a.Claim.Fence)
}

// ifChanged returns a guard store's reply unless it repeats the last one to this process, as
// happens while the process polls.
func (t *engineView) ifChanged(process int, answer string) string {
	if answer == "" || t.lastReply[process] == answer {
		return ""
	}
	t.lastReply[process] = answer
	return answer
}

// describeReply describes a guard store's reply to a command other than a script.
func describeReply(reply *journal.Reply) string {
	switch {
	case reply.Error != "" && faultspec.Relayed(reply.Point):
		return reply.Point + ": " + reply.Error
	case reply.Point == "postgres.claim" && reply.Documents == 0:
		return "postgres.claim: a duplicate"
	case reply.Point == "postgres.claim":
		return "postgres.claim: inserted, not committed"
	case reply.Point == "postgres.commit" && reply.Documents > 0:
		return "postgres.commit: applied"
	}
	return ""
}

// routineReplies are the uneventful replies to heartbeats and sweeps, by script.
var routineReplies = map[string]string{"extend": "held", "sweep": "kept"}

// describeScript describes a Redis script's reply. It omits routine replies and lease queries.
func describeScript(script *journal.Script) string {
	switch {
	case script.Error != "":
		return script.Point + ": " + script.Error
	case len(script.Reply) == 0, script.Name == "lease", script.Reply[0] == routineReplies[script.Name]:
		return ""
	}
	return script.Point + ": " + script.Reply[0]
}

func handlerResult(problem string) string {
	if problem == "" {
		return "success"
	}
	return "error: " + problem
}

// describeWrite describes a write by the protocol step that made it.
func (t *engineView) describeWrite(write *journal.Write) string {
	d := write.Document
	what := ""
	if id := document.Text(d, "eventId"); id != "" {
		number := document.Integer(document.Get(d, "attempt"))
		what = fmt.Sprintf("%s, attempt %d", t.name(id), number)
	}
	isNew := !t.written[write.Key]
	t.written[write.Key] = true
	switch store.Point(protocol.StepOfWrite(write.Point, d)) {
	case protocol.Publish:
		return "publishes " + t.name(write.Key) + " (" + document.Text(d, "topic") + ", " + write.Key + ")"
	case protocol.DeliveryCreate:
		return "creates the delivery of " + t.name(document.Text(d, "eventId"))
	case protocol.AttemptCreate, protocol.AttemptRetry:
		return "creates " + what
	case protocol.AttemptClaim, protocol.OrderClaim:
		return "leases " + what
	case protocol.AttemptRelease:
		return "releases " + what
	case protocol.AttemptSnooze:
		return "snoozes " + what
	case protocol.EventKeep:
		return "keeps " + t.name(write.Key) + " for the groups that have not finished it"
	case protocol.SubscriptionRetire:
		return "pauses group " + document.Text(d, "consumerGroup") + ", to replace it"
	case protocol.SubscriptionInherit:
		return "takes over the delivery of " + t.name(document.Text(d, "eventId"))
	case protocol.AttemptSucceed, protocol.AttemptFail, protocol.Reap:
		return fmt.Sprintf("records %s: %s", what, attemptOutcome(d))
	case protocol.DeliverySucceed, protocol.DeliveryFail:
		return fmt.Sprintf("ends the delivery of %s: %s", t.name(document.Text(d, "eventId")), document.Text(d, "status"))
	case protocol.RetentionDelivery:
		return "sets the expiry of the delivery of " + t.name(document.Text(d, "eventId"))
	case protocol.SubscriptionCreate:
		if isNew {
			return "subscribes group " + document.Text(d, "consumerGroup") + " to " + document.Text(d, "topic")
		}
	}
	return ""
}

// attemptOutcome is the stored status of an attempt, or the code of its error if it has failed. A
// status that contradicts the error is shown with it, since the engine goes by the status.
func attemptOutcome(attempt bson.D) string {
	status := document.Text(attempt, "status")
	failure, hasError := document.Get(attempt, "error").(bson.D)
	switch {
	case !hasError:
		return status
	case status == "error":
		return document.Text(failure, "code")
	}
	return status + ", despite " + document.Text(failure, "code")
}
