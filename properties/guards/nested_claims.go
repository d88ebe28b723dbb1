package guards

import (
	"cmp"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// A group that has replaced another claims its own key in Redis, and within that the other's. Only
// the innermost claim has an execution; the work of an outer one is the claim within it.

// noteEnclosingClaim is called when a task sends a claim. If it holds one, and has not run its
// handler, the new claim is nested.
func (g *Guards) noteEnclosingClaim(task int) {
	held := g.requests[task]
	if held == nil || !held.answered || !g.Granted(held.reply) || g.ofHandler[task] != nil {
		return
	}
	if _, known := g.nested[task]; !known {
		g.nested[task] = false
	}
	if o := g.owners[held.token]; o != nil {
		o.encloses, o.working = true, true
	}
}

// noteWaiting records the answer to a task's claim.
func (g *Guards) noteWaiting(task int, reply *journal.Reply) {
	if reply.Point != "redis.claim" && reply.Point != "postgres.claim" {
		return
	}
	request := cmp.Or(g.requests[task], &guardClaim{})
	g.waiting[task] = reply.Error != "" || request.reply == "in flight"
	if _, nested := g.nested[task]; nested && reply.Error == "" && request.reply == "replay" {
		g.nested[task] = true
	}
}

func (g *Guards) endEnclosingClaims(s *State, ended func(*owner) bool) {
	for _, o := range g.owners {
		if o.encloses && o.working && ended(o) {
			o.working, o.idleSince = false, s.Now
		}
	}
}

// innerClaimSucceeded reports whether the task's nested claim was replayed, or executed
// successfully.
func (g *Guards) innerClaimSucceeded(task int) bool {
	replayed, nested := g.nested[task]
	x := g.ofHandler[task]
	return replayed || nested && x != nil && x.succeeded()
}
