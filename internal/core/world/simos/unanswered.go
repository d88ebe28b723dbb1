package simos

import (
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// Why a server does not answer. Unlike CheckDeadlock this proves nothing, since a wait may lead out
// of the process, as to a lock of a database.

// LongWait is a goroutine that has been blocked for long.
type LongWait struct {
	Stack []uintptr
	// LockedAt is set if it waits for a mutex. HolderStack is nil if the holder has returned.
	LockedAt, HolderStack []uintptr
}

// servingFunctions call the handler of one request.
var servingFunctions = []string{".serverHandler.ServeHTTP", "serverConn).runHandler", "grpc.(*Server).handleStream"}

// LongWaits lists the goroutines that have waited for a mutex for half of a client's timeout, and
// the handlers that have outlasted the timeout in a wait that no timer ends. p may be nil.
func (p *Process) LongWaits(timeout time.Duration) (all []LongWait) {
	if p == nil || p.state.Dead || p.state.Frozen {
		return nil
	}
	for _, g := range slices.Backward(hooks.Runtime.Blocked(&p.state, true)) { // oldest first
		switch waited := time.Since(time.Unix(0, g.Since)); {
		case len(g.Holders) > 0 && waited > timeout/2:
			holder := g.Holders[0]
			all = append(all, LongWait{g.Stack, []uintptr{holder.LockedAt}, goroutineOfHolder(holder).Stack})
		case !g.External && waited > timeout && isHandler(g):
			all = append(all, LongWait{Stack: g.Stack})
		}
	}
	return all
}

func isHandler(g goroutine) bool {
	for _, frame := range framesOf(g.Stack) {
		if slices.ContainsFunc(servingFunctions, func(name string) bool { return strings.HasSuffix(frame.Function, name) }) {
			return true
		}
	}
	return false
}
