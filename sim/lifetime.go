package sim

// User code may close an engine before its process ends, and a process closes its engines in turn.
// The journal then says which engine it was.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol/observe"
)

var _ observe.Tracker = (*simulatedHost)(nil)

// engineLifetime follows one engine of a process.
type engineLifetime struct {
	host    *simulatedHost
	number  int // see journal.Closing
	group   string
	topics  []string
	tasks   []int
	running int  // counts the tasks that have not ended
	closing bool // the journal has its Close
}

// Track implements observe.Tracker.
func (h *simulatedHost) Track() observe.Lifetime { return &engineLifetime{host: h} }

func closedByUser(eng observe.Engine) bool { return eng.Lifetime.(*engineLifetime).closing }

func (l *engineLifetime) Go(name string, run func()) {
	task := l.host.spawn(name, func() {
		defer func() { l.running-- }()
		run()
	})
	l.running++
	l.tasks = append(l.tasks, task.ID())
}

func (l *engineLifetime) Closing(topics []string) {
	if l.closing {
		return
	}
	l.closing = true
	l.topics = topics
	l.host.recordCall(journal.EngineClosing, l.describe())
}

func (l *engineLifetime) Closed(err error) {
	closed := l.describe()
	closed.Error = world.ErrorText(err)
	closed.Abandoned = l.running > 0
	l.host.recordCall(journal.EngineClosed, closed)
}

func (l *engineLifetime) describe() *journal.Closing {
	return &journal.Closing{Engine: l.number, Group: l.group, Topics: l.topics, Tasks: slices.Clone(l.tasks)}
}
