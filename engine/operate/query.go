package operate

import (
	"context"
	"fmt"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Stored states of deliveries and attempts.
const (
	statusPending = "pending"
	statusSuccess = "success"
	statusError   = "error"
)

// codeBadValue is the server's answer to a hint that names no index.
const codeBadValue = 2

func is(key string, value any) bson.E { return bson.E{Key: key, Value: value} }

// doc is a document with one field, such as an operator or a stage.
func doc(key string, value any) bson.D { return bson.D{is(key, value)} }

func ascending(fields ...string) (keys bson.D) {
	for _, field := range fields {
		keys = append(keys, is(field, int32(1)))
	}
	return keys
}

func descending(field string) bson.D { return doc(field, int32(-1)) }

// among matches the field against one value of each item.
func among[T any](field string, items []T, value func(T) string) bson.E {
	values := make(bson.A, len(items))
	for i, item := range items {
		values[i] = value(item)
	}
	return is(field, doc("$in", values))
}

// withNow adds the database's clock to each document. The operator's own clock decides nothing.
var withNow = doc("$addFields", doc("now", "$$NOW"))

// query runs a query, or an aggregation if it has a pipeline.
func (c *Client) query(ctx context.Context, query store.Command) ([]bson.D, error) {
	query.Point = c.readPoint
	query.Kind = store.Find
	if query.Pipeline != nil {
		query.Kind = store.Aggregate
	}
	reply, err := c.run(ctx, query)
	if query.Hint != "" && store.HasCode(err, codeBadValue) { // Pulse lacks some indexes
		query.Hint = ""
		reply, err = c.run(ctx, query)
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", query.Collection, err)
	}
	return reply.Documents, nil
}

// read runs a query, and decodes the documents.
func read[T any](ctx context.Context, c *Client, query store.Command) ([]T, error) {
	documents, err := c.query(ctx, query)
	if err != nil {
		return nil, err
	}
	found := make([]T, len(documents))
	for i, stored := range documents {
		raw, err := bson.Marshal(stored)
		if err == nil {
			err = bson.Unmarshal(raw, &found[i])
		}
		if err != nil {
			id := document.Get(stored, "_id")
			return nil, fmt.Errorf("decoding document %v of %s: %w", id, query.Collection, err)
		}
	}
	return found, nil
}

func (c *Client) write(ctx context.Context, command store.Command) (store.Reply, error) {
	reply, err := c.run(ctx, c.fence.applyTo(command))
	if err != nil {
		err = fmt.Errorf("%s: %w", command.Point, err)
	}
	return reply, err
}
