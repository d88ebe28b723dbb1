package operate

// The fence between what an operator has confirmed and what an action changes. A dry run returns
// the revision of its target. The action compares that with what it reads, and its write matches
// only what it has read, so a change at any time in between refuses it.

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// errRevisionOfMany is the error of a revision for an action that has no single target.
var errRevisionOfMany = fmt.Errorf("%w: only a retry, skip or dismissal of one delivery, "+
	"a pause and a resume take a Request.Revision", ErrInvalid)

func revisionOf(fields ...any) string {
	sum := sha256.Sum256(fmt.Appendln(nil, fields...))
	return hex.EncodeToString(sum[:12])
}

// revision identifies the delivery's stored state. Time alone does not change it.
func (d storedDelivery) revision() string {
	last, dismissed := d.last(), d.summary().State == Dismissed
	return revisionOf(d.ID, d.Status, d.FinalAttempt, dismissed, last.ID, last.Status, last.Token, last.DueAt.UnixMilli())
}

// skipRevision identifies what operators have done to the delivery, and whether it has ended. It
// outlasts further attempts, since whoever skips a failing event means the event.
func (d storedDelivery) skipRevision() string {
	latest := latestOf(d.allActions())
	return revisionOf(d.ID, d.Status, d.RetriedAfter, latest.Kind, latest.At.UnixMilli())
}

// allActions returns the actions of the delivery, and of those of its attempts that were read.
func (d storedDelivery) allActions() []Action {
	actions := slices.Clone(d.Actions)
	for _, attempt := range slices.Backward(d.Attempts) {
		actions = append(actions, attempt.Actions...)
	}
	return actions
}

// revision identifies the subscription's latest pause or resume.
func (s subscription) revision() string { return revisionOf(s.ID, s.Revision) }

// checkDelivery refuses a request for another revision of the delivery.
func (r Request) checkDelivery(d storedDelivery, revision string) error {
	if r.Revision == "" || r.Revision == revision {
		return nil
	}
	return refused("the delivery has changed in the meantime: its state is %s%s", d.summary().State, describeLatest(d.allActions()))
}

// checkTopic refuses a request for another revision of the subscription.
func (r Request) checkTopic(s subscription) error {
	if r.Revision == "" || r.Revision == s.revision() {
		return nil
	}
	return refused("%s has been paused or resumed in the meantime%s", s.describe(), describeLatest(s.Actions))
}

// describeLatest continues a refusal with the latest of the actions, if there is one.
func describeLatest(actions []Action) string {
	if len(actions) == 0 {
		return ""
	}
	latest := latestOf(actions)
	return fmt.Sprintf("; the latest action is a %s by %s: %s", latest.Kind, latest.By, latest.Reason)
}

// latestOf returns the zero Action if there is none.
func latestOf(actions []Action) (latest Action) {
	for _, action := range actions {
		if !action.At.Before(latest.At) {
			latest = action
		}
	}
	return latest
}

// conclude completes the outcome of an action whose target had that revision when it was read. A
// dry run gets the revision. A fenced action whose write has matched nothing is refused.
func (r Request) conclude(revision string, result Result, err error) (Result, error) {
	switch {
	case err != nil:
	case r.Revision != "" && result.Changed == 0:
		return Result{}, refused("another operator or a worker has acted in the meantime")
	case r.DryRun && result.Changed > 0:
		result.Revision = revision
	}
	return result, err
}

// fence is a further condition for the writes of one protocol step. The zero value adds none.
type fence struct {
	point     store.Point
	condition bson.E
}

// notDismissed is the fence that matches only a delivery which is not dismissed. Without it, a
// retry could undo a dismissal that came after the retry had read the delivery.
var notDismissed = fence{protocol.RetryReopen, is(lifecycle.DismissedAt, doc("$exists", false))}

// fencedBy returns a client whose writes have the fence.
func (c *Client) fencedBy(f fence) *Client {
	fenced := *c
	fenced.fence = f
	return &fenced
}

// fencedAt returns the client for a request on the delivery. With a revision, the write must match
// all of it. Without one, a retry may follow a dismissal, and a skip may follow the end of a wait.
func (c *Client) fencedAt(d storedDelivery, request Request) *Client {
	switch {
	case request.Revision == "":
	case d.summary().State == Failed:
		return c.fencedBy(notDismissed)
	case d.last().Status == statusPending:
		return c.fencedBy(fence{protocol.SkipAttempt, is("nextAttemptAt", d.last().DueAt)})
	}
	return c
}

// applyTo returns the command with the condition, if it belongs to the fence's step.
func (f fence) applyTo(command store.Command) store.Command {
	if f.point == "" || command.Point != f.point {
		return command
	}
	if len(command.Statements) == 0 {
		command.Filter = append(slices.Clip(command.Filter), f.condition)
	}
	command.Statements = slices.Clone(command.Statements)
	for i, statement := range command.Statements {
		command.Statements[i].Filter = append(slices.Clip(statement.Filter), f.condition)
	}
	return command
}
