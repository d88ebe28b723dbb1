package publisher

import (
	"context"
	"errors"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/store"
)

// write describes a write whose reply has just arrived.
func (p *Publisher) write(sent time.Duration, visible bson.Timestamp) discovery.Write {
	return discovery.Write{Visible: visible, Took: p.Now() - sent}
}

// restamp repeats until a new stamp is visible in time, or another process has changed the event.
func (p *Publisher) restamp(ctx context.Context, id string, stamp bson.Timestamp) error {
	for {
		sent := p.Now()
		reply, err := p.Run(ctx, p.Commands.Restamp(id, stamp))
		if err != nil {
			return err
		}
		if reply.Document == nil {
			_, err := p.readStamps(ctx, []string{id}, reply.Time)
			return err
		}
		stamp = lifecycle.DecodeEvent(reply.Document).Sequence
		if !p.write(sent, reply.Time).IsLate(stamp) {
			return nil
		}
	}
}

// restampLate restamps the late events of a batch, which puts them behind the others.
func (p *Publisher) restampLate(ctx context.Context, ids []string, write discovery.Write) error {
	events, err := p.readStamps(ctx, ids, write.Visible)
	for _, event := range events {
		if !write.IsLate(event.Sequence) {
			break
		}
		if err := p.restamp(ctx, event.ID, event.Sequence); err != nil {
			return err
		}
	}
	return err
}

// errDeleted is for an event that may have become visible behind a group's cursor, and so have been
// taken for finished.
var errDeleted = errors.New("fencepost: the publication has outlasted EventRetention, and its event is deleted")

// readStamps returns the events that are stored, oldest first. It fails unless all are.
func (p *Publisher) readStamps(ctx context.Context, ids []string, asOf bson.Timestamp) ([]lifecycle.Event, error) {
	reply, err := p.Run(ctx, p.Commands.StampsInOrder(ids, asOf))
	if err == nil && len(reply.Documents) < len(ids) {
		err = errDeleted
	}
	return lifecycle.DecodeEvents(reply.Documents), err
}

// Stamper is the discovery.Stamper with which consumers confirm the stamps of marked events.
type Stamper struct {
	Process *process.Process
	Send    func(store.Command) (store.Reply, error)
}

// NeedNewStamps implements discovery.Stamper.
func (s Stamper) NeedNewStamps(late []*lifecycle.Event, asOf bson.Timestamp) ([]*lifecycle.Event, error) {
	reply, err := s.Send(s.Process.Commands.GroupsOf([]string{late[0].Topic}, asOf))
	groups, _ := lifecycle.DecodeGroups(reply.Documents)
	return lifecycle.NeedNewStamps(late, groups), err
}

// Restamp implements discovery.Stamper.
func (s Stamper) Restamp(events []*lifecycle.Event) (int, discovery.Write, error) {
	sent := s.Process.Now()
	reply, err := s.Send(s.Process.Commands.RestampMarked(events))
	return int(reply.Matched), discovery.Write{Visible: reply.Time, Took: s.Process.Now() - sent}, err
}

// Unmark implements discovery.Stamper.
func (s Stamper) Unmark(events []*lifecycle.Event) (int, error) {
	reply, err := s.Send(s.Process.Commands.Unmark(events))
	return int(reply.Matched), err
}

// ReadStamps implements discovery.Stamper.
func (s Stamper) ReadStamps(events []*lifecycle.Event, asOf bson.Timestamp) (map[string]bson.Timestamp, error) {
	ids := lifecycle.Map(events, func(event *lifecycle.Event) string { return event.ID })
	reply, err := s.Send(s.Process.Commands.Stamps(ids, asOf))
	stamps := map[string]bson.Timestamp{}
	for _, event := range lifecycle.DecodeEvents(reply.Documents) {
		stamps[event.ID] = event.Sequence
	}
	return stamps, err
}
