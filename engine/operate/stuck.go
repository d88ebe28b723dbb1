package operate

// Why a topic makes no progress. Replicas store neither their presence nor their timeout, so both a
// missing replica and a hung handler are inferred from the age of the work.

import (
	"cmp"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

const (
	// blockingAfter replaces a handler's default timeout while the later events of an ordered topic
	// wait.
	blockingAfter = time.Minute
	// minPatience is how long due work may always wait for a replica.
	minPatience = 15 * time.Second
)

// patience is how long a running replica may take to start due work.
func (s subscription) patience() time.Duration {
	return max(minPatience, 3*cmp.Or(time.Duration(s.PollMs)*time.Millisecond, lifecycle.DefaultPollInterval))
}

// progress has what the counts of a topic do not show.
type progress struct {
	running time.Duration // the longest of the running attempts
	overdue bool          // an event or a due attempt has waited longer than the patience
	claims  []bson.D      // the latest
}

// waitsSince notes work that is due from that time on.
func (p *progress) waitsSince(s subscription, due time.Time) {
	if due.Unix() > 0 && s.Now.Sub(due) > s.patience() {
		p.overdue = true
	}
}

// whyStuck returns the Stuck of a topic.
func whyStuck(s subscription, t TopicStatus, p progress) string {
	limit := lifecycle.DefaultTimeout
	if t.Ordered && t.Queued+t.Retrying+t.Undiscovered > 0 {
		limit = blockingAfter
	}
	isRecent := func(claim bson.D) bool {
		started, ok := document.Get(claim, "startedAt").(bson.DateTime)
		return ok && s.Now.Sub(started.Time()) < s.patience()
	}
	switch {
	case p.running > limit:
		return "has a handler that has run for " + p.running.Truncate(time.Second).String()
	case t.Paused:
		return ""
	case t.Blocked():
		return "is blocked"
	case t.Running > 0 || slices.ContainsFunc(p.claims, isRecent):
		return ""
	case p.overdue || t.Abandoned > 0:
		return "has no replica at work"
	}
	return ""
}
