package discovery

import (
	"slices"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
)

func position(i uint32) Position { return Position{Sequence: bson.Timestamp{T: 1, I: i}} }

// growing is an index that gets more events after its first page was read.
type growing struct {
	Port
	visible, later []Position
}

func (g *growing) Positions(after, _ Position, _ bson.Timestamp, limit int) ([]Position, error) {
	page := slices.DeleteFunc(slices.Clone(g.visible), after.Passed)
	g.visible, g.later = append(g.visible, g.later...), nil
	slices.SortFunc(g.visible, Position.Compare)
	return page[:min(limit, len(page))], nil
}

func (g *growing) Fetch(positions []Position) (events []Event, _ error) {
	for _, at := range positions {
		events = append(events, Event{Sequence: at.Sequence})
	}
	return events, nil
}

func TestAnOrderedRescanFindsNoStragglerWithoutItsPredecessors(t *testing.T) {
	seen := []Position{position(2), position(3), position(5)}
	pass := Pass{
		Feed: &Feed{Config: Config{Ordered: true, IndexPage: 2}, Seen: seen},
		Scan: Scan{frontier: position(5)},
		Port: &growing{visible: slices.Clone(seen), later: []Position{position(1), position(4)}},
	}
	found, err := pass.findStragglers()
	if err != nil || len(found) != 2 || found[0].Position() != position(1) || found[1].Position() != position(4) {
		t.Errorf("got %v, %v; want the events 1 and 4", found, err)
	}
}
