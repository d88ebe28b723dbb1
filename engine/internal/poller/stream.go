package poller

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
)

// maxResume is how long a stream tries to resume at the same token. Before it replies, a server
// reads every later write to any collection, which can exceed the client's timeout.
const maxResume = 10 * time.Minute

// Listen follows the change stream until the process closes. A stream that fails is reported, and
// resumed after a poll interval. If it cannot resume, it starts anew: polling finds what it missed.
func (p *Poller) Listen() {
	var token bson.D
	var progressed time.Duration
	for !p.Closing {
		began := p.Now()
		_ = p.Supervise(func() (err error) {
			previous := token
			token, err = p.follow(p.UntilClosing, previous)
			if !reflect.DeepEqual(token, previous) || p.Now()-began > p.LockTimeout {
				progressed = p.Now()
			}
			return err
		})
		if p.Host.Sleep(p.UntilClosing, p.PollInterval) != nil {
			return
		}
		if began-progressed > maxResume {
			token = nil
		}
	}
}

// follow reads a stream until it fails, and returns the token at which to resume, or nil.
func (p *Poller) follow(ctx context.Context, resumeAfter bson.D) (token bson.D, err error) {
	var stream store.Stream
	began := p.Now()
	p.Host.GiveWay(func() { stream, err = p.Store.Watch(ctx, p.Commands.WatchEvents(p.PollInterval, resumeAfter)) })
	if errors.Is(err, store.ErrTooManyStreams) {
		p.noteNoStream(err)
		return nil, nil
	}
	if err != nil {
		if errors.Is(err, store.ErrUnknownOutcome) { // the server was not reached
			token = resumeAfter
		}
		return token, p.streamError(err, began)
	}
	defer p.Host.GiveWay(func() { _ = stream.Close(p.Context) })
	p.streaming, p.nextLegacy = true, 0 // scan at once for what the last stream missed
	defer func() { p.streaming, p.nextLegacy = false, 0 }()
	for {
		var change store.Change
		began = p.Now()
		p.Host.GiveWay(func() { change, err = stream.Next(ctx) })
		if err != nil {
			if !store.HasCode(err, store.CodeHistoryLost) {
				token = stream.Token()
			}
			return token, p.streamError(err, began)
		}
		event := lifecycle.DecodeEvent(change.Document)
		if topic := p.topics.Find(event.Topic); topic != nil && topic.Subscribed {
			p.notify(topic, event)
			p.noteIfLate(event, change.Time)
		}
	}
}

// noteNoStream warns once. Listen goes on trying, since another engine may close its stream.
func (p *Poller) noteNoStream(why error) {
	if !p.lackedStream {
		p.lackedStream = true
		p.Log(slog.LevelWarn, "fencepost: only polling, so events wait for up to a PollInterval; raise the client's maxPoolSize",
			slog.Any("reason", why))
	}
}

// streamError describes the error of a call that began at the given time. It blames the client's
// timeout only if that ended the call within the server's wait. A later timeout is an outage.
func (p *Poller) streamError(err error, began time.Duration) error {
	if p.Closing {
		return nil
	}
	if errors.Is(err, context.DeadlineExceeded) && p.Now()-began <= p.PollInterval+p.PollInterval/10 {
		return fmt.Errorf("fencepost: change stream (the client's timeout must exceed PollInterval): %w", err)
	}
	return fmt.Errorf("fencepost: change stream: %w", err)
}

// noteIfLate queues an unmarked event that became visible late. Normally its publisher restamps it.
// But if the publisher has died, only the change stream has both the stamp and the time of the
// write.
func (p *Poller) noteIfLate(event lifecycle.Event, visible bson.Timestamp) {
	if event.Marked || event.Legacy() || !discovery.IsLate(event.Sequence, visible) {
		return
	}
	p.lateEvents = append(p.lateEvents, event)
	p.hints.Wake()
}

func (p *Poller) markLateEvents() error {
	for len(p.lateEvents) > 0 {
		event := p.lateEvents[0]
		if _, err := p.Run(p.Context, p.Commands.Mark(event)); err != nil {
			return err // the next pass tries again
		}
		endQuiet(p.topics.Find(event.Topic))
		p.lateEvents = p.lateEvents[1:]
	}
	return nil
}
