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
	// IsForPool says that it waits for a free connection.
	IsForPool bool
}

// servingFunctions call the handler of one request.
var servingFunctions = []string{".serverHandler.ServeHTTP", "serverConn).runHandler", "grpc.(*Server).handleStream"}

// poolFunctions wait for a connection of database/sql or of pgxpool.
var poolFunctions = []string{"database/sql.(*DB).conn", "pgxpool.(*Pool).Acquire"}

// LongWaits lists the goroutines that have waited for a mutex or a pool for half of a client's
// timeout, and the handlers that have outlasted the timeout in a wait that no timer ends. p may be
// nil.
func (p *Process) LongWaits(timeout time.Duration) (all []LongWait) {
	if p == nil || p.state.Dead || p.state.Frozen {
		return nil
	}
	for _, g := range slices.Backward(hooks.Runtime.Blocked(&p.state, true)) { // oldest first
		switch waited := time.Since(time.Unix(0, g.Since)); {
		case len(g.Holders) > 0 && waited > timeout/2:
			holder := g.Holders[0]
			all = append(all, LongWait{Stack: g.Stack, LockedAt: []uintptr{holder.LockedAt}, HolderStack: goroutineOfHolder(holder).Stack})
		case waited > timeout/2 && isInAny(g, poolFunctions):
			all = append(all, LongWait{Stack: g.Stack, IsForPool: true})
		case !g.External && waited > timeout && isInAny(g, servingFunctions):
			all = append(all, LongWait{Stack: g.Stack})
		}
	}
	return all
}

func isInAny(g goroutine, functions []string) bool {
	for _, frame := range framesOf(g.Stack) {
		if slices.ContainsFunc(functions, func(name string) bool { return strings.HasSuffix(frame.Function, name) }) {
			return true
		}
	}
	return false
}
