package engine

import (
	"context"
	"log/slog"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// read runs a query that returns events, and records the cluster time of its reply.
func (d *discoverer) read(ctx context.Context, query store.Command) (store.Reply, error) {
	asked := d.host.Monotonic()
	reply, err := d.run(ctx, query)
	if err == nil {
		d.clock.Observe(reply.Time, asked, d.host.Monotonic())
	}
	return reply, err
}

// checkClock asks the primary why cluster time stands still. If replication has stalled, cursors
// must wait: writes are about to become visible. If it is ahead of the primary's clock, they go on.
func (d *discoverer) checkClock(ctx context.Context) error {
	if !d.clock.SeemsStuck() {
		return nil
	}
	reply, err := d.run(ctx, store.Command{Point: protocol.Hello, Kind: store.Hello})
	local, told := document.Get(reply.Document, "localTime").(bson.DateTime)
	if second := time.Unix(int64(d.clock.Time.T), 0); told && local.Time().Before(second) {
		d.clock.ConfirmStuck()
		d.log(slog.LevelWarn, "fencepost: cluster time is stuck at "+second.UTC().Format(time.RFC3339)+
			", ahead of the primary's clock; new events and history do not expire before then")
	}
	return err
}
