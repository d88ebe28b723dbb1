package simos

// Where blocked goroutines wait, and who holds what they wait for.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// Wait describes a goroutine that is blocked.
type Wait struct {
	// Stacks has its stack, and that of each goroutine whose mutex it waits for.
	Stacks string
	// Lock identifies the mutex behind the wait by the line that has locked it, and by what its
	// holder does. It is the same for all that wait for it, and "" for any other wait.
	Lock string
	// At is the line at which it waits.
	At string
}

// CurrentGoroutine returns the number by which WaitOf finds the calling goroutine.
func CurrentGoroutine() int { return hooks.Runtime.Switches.Self().ID }

// SleepsFor returns the time until a timer wakes a goroutine. It returns 0 if the goroutine also
// waits for anything but timers and done.
func SleepsFor(goroutine int, done <-chan struct{}) time.Duration {
	return time.Duration(hooks.Runtime.SleepsFor(goroutine, done))
}

// WaitOf describes a goroutine of the process.
func (p *Process) WaitOf(id int) Wait {
	g := goroutineOfHolder(hooks.SimHolder{ID: id, Process: &p.state})
	return Wait{p.describeWaits([]goroutine{g}), heldLock(g), callSite(g.Stack)}
}

// describeWaits returns the stacks of goroutines, and of the holders of their mutexes.
func (p *Process) describeWaits(stuck []goroutine) (text string) {
	shown := slices.Clip(stuck[:min(len(stuck), mostShown)])
	for i := 0; i < len(shown); i++ {
		g := shown[i]
		if text += fmt.Sprintf("\n  goroutine %d [%s]", g.ID, waitOf(g)); g.Stack != nil {
			text += formatStack(g.Stack)
		}
		if g.Panic != nil {
			text += "\n    in a deferred call, during the panic: " + p.kernel.WithoutFolders(fmt.Sprint(g.Panic))
		}
		if len(g.Holders) == 0 {
			continue
		}
		holder := g.Holders[0]
		text += fmt.Sprintf("\n    waits for goroutine %d, which locked at %s", holder.ID, strings.TrimSpace(formatStack([]uintptr{holder.LockedAt})))
		if holder.Process != nil && !slices.ContainsFunc(shown, func(g goroutine) bool { return g.ID == holder.ID }) {
			shown = append(shown, goroutineOfHolder(holder))
		}
	}
	return text
}

func goroutineOfHolder(holder hooks.SimHolder) goroutine {
	if holder.Process != nil {
		for _, g := range hooks.Runtime.Blocked(holder.Process, true) {
			if g.ID == holder.ID {
				return g
			}
		}
	}
	return goroutine{ID: holder.ID, Wait: "has returned"}
}

const staysLocked = " stays locked"

// heldLock follows a wait from holder to holder; see Wait.Lock.
func heldLock(g goroutine) string {
	var waiters []int
	var locks []string
	for len(g.Holders) > 0 {
		if i := slices.Index(waiters, g.ID); i >= 0 {
			return "the mutexes of " + strings.Join(slices.Compact(slices.Sorted(slices.Values(locks[i:]))), " and ") + " wait for each other"
		}
		holder := g.Holders[0]
		lockedAt := Sources([]uintptr{holder.LockedAt})
		if len(lockedAt) == 0 {
			return ""
		}
		next := goroutineOfHolder(holder)
		inside := slices.ContainsFunc(Sources(next.Stack), func(s Source) bool { return s.Function == lockedAt[0].Function })
		if holder.ID == g.ID || !inside {
			return "the mutex of " + lockedAt[0].String() + staysLocked
		}
		waiters, locks, g = append(waiters, g.ID), append(locks, lockedAt[0].String()), next
	}
	if len(locks) == 0 {
		return ""
	}
	return "the mutex of " + locks[len(locks)-1] + " is held while its holder waits at " + callSite(g.Stack)
}
