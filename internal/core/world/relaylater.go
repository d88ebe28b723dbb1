package world

// Requests that get their reply later, or none.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// ReplyLater implements backend.Client.
func (c *relayConn) ReplyLater(serve func() backend.Reply) {
	relay, request := c.relay, c.queue[0]
	finish := func(reply backend.Reply) {
		if c.ended && (request.Op == nil || !request.Op.MayChange()) {
			return // nobody has seen it
		}
		c.Reply(reply)
		if reply.Last {
			c.abort()
		}
	}
	relay.world.config.Kernel.Go(func() {
		reply := serve()
		relay.services.PostNow(func() { relay.use(func() { finish(reply) }) })
	})
}

// flush lets a client's write last until its one-way request has arrived, unless a fault holds that
// up. Otherwise an exit just after the write would lose what a real kernel still sends.
func (c *relayConn) flush() {
	const patience = 20 * time.Millisecond
	isOneWay := func(r *relayed) bool { return r.OneWay }
	for waited := time.Duration(0); waited < patience && !c.ended && slices.ContainsFunc(c.queue, isOneWay); waited += time.Millisecond {
		time.Sleep(time.Millisecond)
	}
}
