package mongodriver

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/x/mongo/driver/topology"
)

// How often a driver rechecks an unreachable server, and when it gives up. Source: MongoDB's
// specification "Server Discovery and Monitoring", minHeartbeatFrequencyMS and
// serverSelectionTimeoutMS.
const (
	heartbeat        = 500 * time.Millisecond
	selectionTimeout = 30 * time.Second
)

// awaitServer is for ordinary code, whose clock is virtual. The driver bounds it by the context.
func (c *client) awaitServer(ctx context.Context) error {
	for c.connection.IsCutOff() {
		select {
		case <-ctx.Done():
			return topology.ServerSelectionError{Wrapped: ctx.Err()}
		case <-time.After(heartbeat):
		}
	}
	return nil
}
