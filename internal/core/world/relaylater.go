package world

import "github.com/fencepost-sim/fencepost/internal/core/world/backend"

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
