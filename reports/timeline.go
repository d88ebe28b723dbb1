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

// Timeline writes what happened in the run, one line for each thing that matters: virtual time,
// scheduler step, process, and a sentence. Polls that found nothing, renewals and the startup of
// engines are left out.
func Timeline(out io.Writer, j *journal.Journal) error {
	return j.Tell(out, Sentence(j))
}

// FullTimeline is Timeline with everything that it leaves out, but for turns of tasks.
func FullTimeline(out io.Writer, j *journal.Journal) error {
	sentence, names := Sentence(j), namesOf(j)
	return j.Tell(out, func(event *journal.Event) string {
		if text := sentence(event); text != "" {
			return text
		}
		return plainly(event, "written again", names)
	})
}

// Sentence returns what Timeline says about events, which it is told of in order; nothing where
// that is left out.
func Sentence(j *journal.Journal) func(*journal.Event) string {
	t := timeline{journal: j, names: map[string]string{}, asked: map[int]string{}}
	return t.sentence
}

// timeline remembers the short names of events: E1, E2, …
type timeline struct {
	journal *journal.Journal
	names   map[string]string
	events  int
	known   []string       // deliveries and attempts that were written before
	asked   map[int]string // by process: what a guard's store answered last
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
		return fmt.Sprintf("○ side effect %q is rolled back: idempotency key %s, attempt %d", effect.Name, t.keyName(effect.Key), effect.Number)
	case journal.Applied:
		return t.news(event.Process, answer(event.Data.(*journal.Reply)))
	case journal.ScriptRan:
		return t.news(event.Process, scriptAnswer(event.Data.(*journal.Script)))
	case journal.Wrote:
		return t.written(event.Data.(*journal.Write))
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

// attempt says what becomes of a handler, or of what a guard protects in it.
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

// news is what a guard's store answered, unless it is what it answered this process before: waiting
// is asking again and again.
func (t *timeline) news(process int, answer string) string {
	if answer == "" || t.asked[process] == answer {
		return ""
	}
	t.asked[process] = answer
	return answer
}

// answer says what a guard's store answered, if it was no script.
func answer(reply *journal.Reply) string {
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

// usual are the answers to heartbeats and sweeps that changed nothing, by script.
var usual = map[string]string{"extend": "held", "sweep": "kept"}

// scriptAnswer says what Redis answered. The usual is left out, and so is how long a lease still
// is.
func scriptAnswer(script *journal.Script) string {
	switch {
	case script.Error != "":
		return script.Point + ": " + script.Error
	case len(script.Reply) == 0, script.Name == "lease", script.Reply[0] == usual[script.Name]:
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

// written says what a write means, by the step of the protocol that wrote.
func (t *timeline) written(write *journal.Write) string {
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
