package majority

// The _id index of a collection compares by the collection's collation, whatever a command asks
// for. Which keys that merges depends on the locale and on several options at once, so the server
// is asked to count sample keys.

import (
	"context"
	"errors"
	"fmt"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// MergesKeys reports whether the collection's collation takes different keys of visible ASCII for
// equal, such as "abc" and "ABC". The samples also include the given ones, which must not be ASCII.
// It returns false if the server refuses to tell, so that a guard needs no right for this check.
func MergesKeys(ctx context.Context, c *mongo.Collection, samples ...string) (bool, error) {
	ctx = mongo.NewSessionContext(ctx, nil) // a transaction cannot list indexes
	possible, err := mayHaveCollation(ctx, c)
	if err != nil {
		return false, fmt.Errorf("mongodb: reading the collation of %s: %w", c.Name(), err)
	}
	if !possible {
		return false, nil
	}
	keys := sampleKeys(samples)
	reply, err := mongostore.New(c.Database()).Run(ctx, store.Command{
		Kind: store.Aggregate, Collection: c.Name(), Pipeline: countDistinct(keys),
	})
	if errors.Is(err, store.ErrUnknownOutcome) {
		return false, fmt.Errorf("mongodb: testing the collation of %s: %w", c.Name(), err)
	}
	if err != nil || len(reply.Documents) == 0 {
		return false, nil
	}
	distinct, ok := document.Get(reply.Documents[0], "distinct").(int32)
	return ok && int(distinct) < len(keys), nil
}

// mayHaveCollation spares most collections the count: indexes inherit a collation, and list it.
// Servers refuse the list with different codes, such as 13 and 8000.
func mayHaveCollation(ctx context.Context, c *mongo.Collection) (bool, error) {
	var indexes []struct{ Collation bson.Raw }
	cursor, err := c.Indexes().List(ctx)
	if err == nil {
		err = cursor.All(ctx, &indexes)
	}
	if refusal, ok := errors.AsType[mongo.CommandError](err); ok && refusal.Code != 0 {
		return true, nil
	}
	for _, index := range indexes {
		if index.Collation != nil {
			return true, nil
		}
	}
	return false, err
}

// sampleKeys adds all keys of one or two visible ASCII characters. Two are enough to show an
// ignored character or a leading zero.
func sampleKeys(samples []string) (keys bson.A) {
	for _, key := range samples {
		keys = append(keys, key)
	}
	for first := '!'; first <= '~'; first++ {
		keys = append(keys, string(first))
		for second := '!'; second <= '~'; second++ {
			keys = append(keys, string(first)+string(second))
		}
	}
	return keys
}

// countDistinct counts the keys under the collection's collation. It uses none of the collection's
// documents: $facet yields one even without input.
func countDistinct(keys bson.A) []bson.D {
	field := func(name string, value any) bson.D { return bson.D{{Key: name, Value: value}} }
	return []bson.D{
		field("$match", field("_id", false)),
		field("$facet", field("none", bson.A{field("$limit", int32(1))})),
		field("$project", field("key", field("$literal", keys))),
		field("$unwind", "$key"),
		field("$group", field("_id", "$key")),
		field("$count", "distinct"),
	}
}
