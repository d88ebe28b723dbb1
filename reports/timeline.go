package reports

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Timeline writes one line for each significant event: virtual time, scheduler step, process, and a
// sentence. It omits empty polls, lease renewals and engine startup.
func Timeline(out io.Writer, j *journal.Journal) error {
	return j.Tell(out, Sentence(j))
}

// FullTimeline is Timeline with the minor events too, except task switches.
func FullTimeline(out io.Writer, j *journal.Journal) error {
	sentence, names := Sentence(j), namesOf(j)
	return j.Tell(out, func(event *journal.Event) string {
		if text := sentence(event); text != "" {
			return text
		}
		return describeMinorEvent(event, "written again", names)
	})
}

// Sentence returns the function that describes events for Timeline. Call it on the events in order.
// It returns "" for those that Timeline omits.
func Sentence(j *journal.Journal) func(*journal.Event) string {
	t := timeline{journal: j, names: map[string]string{}, lastReply: map[int]string{}}
	return t.sentence
}

// timeline remembers the short names of events: E1, E2, …
type timeline struct {
	journal   *journal.Journal
	names     map[string]string
	events    int
	known     []string       // deliveries and attempts that were written before
	lastReply map[int]string // of a guard's store, by process
}

func (t *timeline) name(event string) string {
	if t.names[event] == "" {
		t.events++
		t.names[event] = fmt.Sprintf("E%d", t.events)
	}
	return t.names[event]
}

func (t *timeline) sentence(event *journal.Event) string {
	switch event.Kind {
	case journal.ProcessStarted:
		if life := event.Data.(*journal.Life).Number; life > 1 {
			return fmt.Sprintf("restarts (incarnation %d)", life)
		}
		return "starts"
	case journal.TaskEnded:
		if problem := event.Data.(*journal.Problem).Error; problem != "" {
			return "✗ " + problem
		}
	case journal.ProcessDied:
		return "✗ DIES (" + event.Data.(*journal.End).Reason + ")"
	case journal.ProcessFrozen:
		return "✗ FREEZES for " + event.Data.(*journal.Pause).Span.String()
	case journal.ProcessThawed:
		return "thaws"
	case journal.ProcessClosed:
		return "closed"
	case journal.FaultStruck:
		return "✗ FAULT: " + describeFault(event.Data.(*journal.Fault))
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
		return fmt.Sprintf("● SIDE EFFECT %q with idempotency key %s, attempt %d", effect.Name, t.keyName(effect.Key), effect.Number)
	case journal.EffectForgotten:
		effect := event.Data.(*journal.Effect)
		return fmt.Sprintf("○ side effect %q is rolled back: idempotency key %s, attempt %d", effect.Name,
			t.keyName(effect.Key), effect.Number)
	case journal.Applied:
		return t.ifChanged(event.Process, describeReply(event.Data.(*journal.Reply)))
	case journal.ScriptRan:
		return t.ifChanged(event.Process, describeScript(event.Data.(*journal.Script)))
	case journal.Wrote:
		return t.describeWrite(event.Data.(*journal.Write))
	case journal.Expired:
		write := event.Data.(*journal.Write)
		return "retention removes " + write.Collection + " " + write.Key
	case journal.PrimaryElected:
		return fmt.Sprintf("member %d is elected primary", event.Data.(*journal.Member).Number)
	case journal.WritesRolledBack:
		member := event.Data.(*journal.Member)
		return fmt.Sprintf("member %d rejoins as a secondary, and rolls back %d writes", member.Number, member.Undone)
	case journal.RunEnded:
		return "the run ends: " + event.Data.(*journal.End).Reason
	}
	return ""
}

// attempt describes an event of a handler or of a guarded execution.
func (t *timeline) attempt(kind journal.Kind, a *journal.Attempt) string {
	name, cause := t.name(a.Event), strings.TrimPrefix(a.Error, "fencepost: ")
	switch kind {
	case journal.HandlerStarted:
		return fmt.Sprintf("▶ handler starts: %s, attempt %d", name, a.Number)
	case journal.HandlerCancelled:
		return fmt.Sprintf("✂ context of the handler is cancelled: %s, attempt %d, %s", name, a.Number, cause)
	case journal.HandlerEnded:
		return fmt.Sprintf("■ handler returns: %s, attempt %d, %s", name, a.Number, result(a.Error))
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
func (t *timeline) ifChanged(process int, answer string) string {
	if answer == "" || t.lastReply[process] == answer {
		return ""
	}
	t.lastReply[process] = answer
	return answer
}

// describeReply describes a guard store's reply to a command other than a script.
func describeReply(reply *journal.Reply) string {
	switch {
	case reply.Error != "" && (strings.HasPrefix(reply.Point, "redis.") || strings.HasPrefix(reply.Point, "postgres.")):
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

func (t *timeline) keyName(key string) string {
	if name := t.names[key]; name != "" {
		return name
	}
	return key
}

func describeFault(fault *journal.Fault) string {
	text := fmt.Sprintf("%s, %s %s", fault.Kind, fault.Position, fault.Point)
	if entry, _ := faults.Lookup(fault.Kind); fault.Span != 0 {
		text += ", " + entry.Span + " " + fault.Span.String()
	}
	return text
}

func result(problem string) string {
	if problem == "" {
		return "success"
	}
	return "error: " + problem
}

// describeWrite describes a write by the protocol step that made it.
func (t *timeline) describeWrite(write *journal.Write) string {
	d := write.Document
	what := ""
	if id := document.Text(d, "eventId"); id != "" {
		what = fmt.Sprintf("%s, attempt %d", t.name(id), number(d, "attempt"))
	}
	isNew := !slices.Contains(t.known, write.Key)
	t.known = append(t.known, write.Key)
	switch protocol.StepOfWrite(write.Point, d) {
	case string(protocol.Publish):
		return "publishes " + t.name(write.Key) + " (" + document.Text(d, "topic") + ", " + write.Key + ")"
	case string(protocol.DeliveryCreate):
		return "creates the delivery of " + t.name(document.Text(d, "eventId"))
	case string(protocol.AttemptCreate), string(protocol.AttemptRetry):
		return "creates " + what
	case string(protocol.AttemptClaim), string(protocol.OrderClaim):
		return "leases " + what
	case string(protocol.AttemptRelease):
		return "releases " + what
	case string(protocol.AttemptSucceed), string(protocol.AttemptFail), string(protocol.Reap):
		return fmt.Sprintf("records %s: %s", what, outcome(d))
	case string(protocol.DeliverySucceed), string(protocol.DeliveryFail):
		return fmt.Sprintf("ends the delivery of %s: %s", t.name(document.Text(d, "eventId")), document.Text(d, "status"))
	case string(protocol.RetentionDelivery):
		return "sets the expiry of the delivery of " + t.name(document.Text(d, "eventId"))
	case string(protocol.SubscriptionCreate):
		if isNew {
			return "subscribes group " + document.Text(d, "consumerGroup") + " to " + document.Text(d, "topic")
		}
	}
	return ""
}

func outcome(attempt bson.D) string {
	for _, f := range attempt {
		if f.Key == "error" {
			failure, _ := f.Value.(bson.D)
			return document.Text(failure, "code")
		}
	}
	return document.Text(attempt, "status")
}

func number(document bson.D, key string) int64 {
	for _, f := range document {
		if f.Key == key {
			value, _ := f.Value.(int64)
			return value
		}
	}
	return 0
}
