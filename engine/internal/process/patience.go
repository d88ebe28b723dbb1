package process

// A background task does one thing after another, so a command that gets no answer holds up all
// that would follow: a silent connection, a client's pool that the application has filled, or a
// document that someone's transaction has locked. Each such command therefore has a timeout.

import (
	"context"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// maxDoublings is after how many timeouts in a row a step is left to the store's own limit.
const maxDoublings = 4

// isBackground reports whether the command is the engine's own, and has no timeout yet.
func (p *Process) isBackground(ctx context.Context, command *store.Command) bool {
	return ctx == p.Context && command.Timeout == 0 && command.Kind != store.CreateIndexes
}

// timeoutOf returns the timeout of a background command, or zero for the store's limit.
func (p *Process) timeoutOf(step store.Point) time.Duration {
	if p.doublings[step] == maxDoublings {
		return 0
	}
	return protocol.BackgroundTimeout << p.doublings[step]
}

// adaptTimeout doubles the timeout of a step that has used it up, in case the database is slow and
// not silent. A quick answer resets it.
func (p *Process) adaptTimeout(step store.Point, took time.Duration, err error) {
	switch {
	case took < protocol.BackgroundTimeout/2:
		if err == nil {
			delete(p.doublings, step)
		}
	case err != nil:
		p.doublings[step] = min(p.doublings[step]+1, maxDoublings)
	}
}
