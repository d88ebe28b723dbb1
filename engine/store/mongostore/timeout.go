package mongostore

// A client need not have a timeout, and the driver applies none to killCursors.

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/calltimeout"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// limitOf never undercuts the client's timeout.
func limitOf(client *mongo.Client) time.Duration {
	timeout, err := privateField[time.Duration](client, "timeout")
	if err != nil || timeout == nil {
		return calltimeout.Default
	}
	return max(*timeout, *timeout+calltimeout.Default) // the sum may overflow
}

// mayTakeLong reports whether giving up could fail a call that would succeed: an operator's
// command, a search of the history, or the build of an index.
func mayTakeLong(c *store.Command) bool {
	return c.Point == protocol.HistoryFind || protocol.IsOperatorStep(c.Point) || c.Kind == store.CreateIndexes
}

// within bounds a call that translates its own errors.
func within(ctx context.Context, limit time.Duration, call func(context.Context) error) error {
	err := calltimeout.Run(ctx, limit, call)
	if err == calltimeout.ErrNoAnswer {
		return translate(err)
	}
	return err
}

func closeCursor(ctx context.Context, cursor *mongo.Cursor) error {
	if cursor.ID() == 0 { // nothing is sent
		return cursor.Close(ctx)
	}
	return calltimeout.Run(ctx, calltimeout.Default, cursor.Close)
}
