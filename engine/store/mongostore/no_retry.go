package mongostore

import (
	"context"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// findAndModifyOnce uses RunCommand, since the driver has no per-operation switch for retries.
func (s *Store) findAndModifyOnce(ctx context.Context, c store.Command) (store.Reply, error) {
	command := bson.D{
		{Key: "findAndModify", Value: c.Collection},
		{Key: "comment", Value: comment(c.Point)},
		{Key: "query", Value: orEmpty(c.Filter)},
		{Key: "update", Value: updateOf(c)},
		{Key: "new", Value: !c.ReturnBefore},
		{Key: "upsert", Value: c.Upsert},
		pinnedWriteConcern,
	}
	if c.Sort != nil {
		command = append(command, bson.E{Key: "sort", Value: c.Sort})
	}
	if c.Projection != nil {
		command = append(command, bson.E{Key: "fields", Value: c.Projection})
	}
	if c.Hint != "" {
		command = append(command, bson.E{Key: "hint", Value: c.Hint})
	}
	reply, err := s.database.RunCommand(ctx, command).Raw()
	if err != nil {
		return store.Reply{}, err
	}
	value, found := reply.Lookup("value").DocumentOK()
	if !found {
		return store.Reply{}, nil
	}
	return documentReply(value, nil)
}
