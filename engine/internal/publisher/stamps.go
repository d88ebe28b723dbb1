package publisher

import (
	"context"
	"errors"
	"slices"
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

// restampLate restamps the late events of a batch, which puts them behind the others. A command
// that is late itself is repeated in halves, so that a slow server still gets through the batch.
func (p *Publisher) restampLate(ctx context.Context, ids []string, write discovery.Write) error {
	late, err := p.readLate(ctx, ids, write)
	for size := len(late); len(late) > 0 && err == nil; {
		part := late[:min(size, len(late))]
		var again []lifecycle.Event
		again, err = p.restampAll(ctx, part)
		if len(again) > 0 {
			size = (size + 1) / 2
		}
		late = append(again, late[len(part):]...)
	}
	return err
}

// restampAll restamps events with one command, and returns those whose new stamps are late too.
func (p *Publisher) restampAll(ctx context.Context, events []lifecycle.Event) ([]lifecycle.Event, error) {
	sent := p.Now()
	reply, err := p.Run(ctx, p.Commands.RestampAll(events))
	if err != nil {
		return nil, err
	}
	return p.readLate(ctx, lifecycle.EventIDs(events), p.write(sent, reply.Time))
}

// readLate returns the events whose stamps the write has made visible late, oldest first.
func (p *Publisher) readLate(ctx context.Context, ids []string, write discovery.Write) ([]lifecycle.Event, error) {
	events, err := p.readStamps(ctx, ids, write.Visible)
	return slices.DeleteFunc(events, func(event lifecycle.Event) bool { return !write.IsLate(event.Sequence) }), err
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
