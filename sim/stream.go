package sim

import (
	"context"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/port"
)

// stream is an open change stream of a simulatedStore.
type stream struct {
	feed
	connection *connection
	point      string
	token      bson.D // of what Next has returned
}

// Watch opens a change stream: a read that is issued, applied and answered like any other.
func (s *simulatedStore) Watch(ctx context.Context, watch store.Watch) (store.Stream, error) {
	c := s.connection
	if c.Check(); ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	w := c.process.world
	var model *mongosim.Stream
	err := c.Exchange(port.Message{
		Point: string(watch.Point), Kind: port.KindWatch, Collection: watch.Collection, Op: port.EngineWatch,
		Apply: func(func()) (_ int64, err error) {
			model, err = c.server().OpenStream(Database, watch)
			return 0, err
		},
	})
	if err != nil {
		return nil, err
	}
	opened := &stream{connection: c, point: string(watch.Point), token: model.Token()}
	opened.feed = feed{process: c.process, next: func() (notification, bool, error) {
		change, available, err := model.Next()
		return notification{change: change}, available, err
	}}
	w.openFeed(&opened.feed)
	c.StreamOpened(opened.point)
	return opened, nil
}

// Next waits for a notification.
func (s *stream) Next(ctx context.Context) (store.Change, error) {
	s.connection.Pause()
	s.pump()
	s.wait(ctx)
	switch {
	case ctx.Err() != nil:
		return store.Change{}, context.Cause(ctx)
	case s.closed:
		return store.Change{}, store.ErrStreamClosed
	case len(s.queue) == 0:
		s.connection.StreamFailed(s.point, s.failure)
		return store.Change{}, s.failure
	}
	item := s.queue[0]
	s.queue, s.token = s.queue[1:], item.change.Token
	s.connection.Notified(item.change)
	return item.change, nil
}

// Token is the resume token of what Next has returned.
func (s *stream) Token() bson.D { return s.token }

// Close ends the stream; a reader wakes up.
func (s *stream) Close(context.Context) error {
	s.close()
	return nil
}

// StreamOpened records that the running task has opened a change stream.
func (c *connection) StreamOpened(point string) {
	c.recordStreamEvent(journal.StreamOpened, point, "")
}

// StreamFailed records that the running task's change stream has failed.
func (c *connection) StreamFailed(point string, failure error) {
	c.recordStreamEvent(journal.StreamFailed, point, failure.Error())
}

func (c *connection) recordStreamEvent(kind journal.Kind, point, errText string) {
	w, t := c.begin()
	w.core.RecordTask(kind, t, w.journal.Reply(journal.Reply{Point: point, Error: errText}))
}

// Notified records that the running task has seen a change.
func (c *connection) Notified(change store.Change) {
	w, t := c.begin()
	w.core.RecordTask(journal.Notified, t, &journal.Notification{Key: notification{change: change}.key()})
}
