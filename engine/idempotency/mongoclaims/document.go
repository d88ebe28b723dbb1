package mongoclaims

// A document is {_id: "service:key", version, value, readAt, expiresAt}. The transitions of package
// record run in the client, and a compare-and-swap on value makes each atomic.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/internal/protocol/framed"
	"github.com/fencepost-sim/fencepost/internal/protocol/record"
)

const version = 1

// freeKeyRetention is how long a free key's document is kept. It holds the last fencing token,
// which the server's millisecond clock could otherwise repeat.
const freeKeyRetention = time.Hour

type document struct {
	ID      string    `bson:"_id"`
	Version int       `bson:"version"`
	Value   bson.Raw  `bson:"value"`
	ReadAt  time.Time `bson:"readAt"`
}

// storedRecord fixes the stored field names of a record.Record.
type storedRecord struct {
	State       record.State       `bson:"state"`
	Token       claims.Token       `bson:"token"`
	Fence       uint64             `bson:"fence"`
	LeaseUntil  int64              `bson:"leaseUntil"`
	Lease       int64              `bson:"lease"`
	Fingerprint claims.Fingerprint `bson:"fingerprint"`
	Result      claims.Result      `bson:"result"`
	Pin         bool               `bson:"pin"`
	Ran         bool               `bson:"ran"`
	Expires     int64              `bson:"expires"`
}

// operation bounds a call, and keeps it out of any transaction in the caller's context.
func (s *Store) operation(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(mongo.NewSessionContext(ctx, nil), s.timeout)
}

func (s *Store) transition(ctx context.Context, key claims.Key, step func(time.Time, *record.Record)) error {
	return modify(ctx, s, s.service+":"+string(key), func(now time.Time, stored *storedRecord) int64 {
		r := record.Record(*stored).Live(now)
		r.Fence = stored.Fence
		step(now, &r)
		r.Fence = max(r.Fence, stored.Fence)
		*stored = storedRecord(r)
		if r.State == record.Absent {
			return now.Add(freeKeyRetention).UnixMilli()
		}
		return r.Expires
	})
}

// modify applies change to a document's value, and retries after a concurrent write. change returns
// when the document expires, in Unix milliseconds.
func modify[T storedRecord | storedLease](ctx context.Context, s *Store, id string,
	change func(now time.Time, value *T) int64) error {
	ctx, cancel := s.operation(ctx)
	defer cancel()
	for {
		current, err := s.readExactly(ctx, id)
		if err != nil {
			return fmt.Errorf("mongodb: reading %s: %w", id, err)
		}
		if current.Version != version {
			return &idempotency.VersionError{Key: claims.Key(id), Version: strconv.Itoa(current.Version)}
		}
		var value T
		if err := bson.Unmarshal(current.Value, &value); err != nil {
			return fmt.Errorf("mongodb: decoding %s: %w", id, err)
		}
		expires := change(current.ReadAt, &value)
		next, err := bson.Marshal(value)
		if err != nil || bytes.Equal(next, current.Value) {
			return err
		}
		swapped, err := s.collection.UpdateOne(ctx,
			bson.D{{Key: "_id", Value: current.ID}, {Key: "value", Value: current.Value}},
			bson.M{"$set": bson.D{
				{Key: "value", Value: bson.Raw(next)}, {Key: "expiresAt", Value: bson.DateTime(expires)},
			}})
		if err != nil {
			return fmt.Errorf("mongodb: writing %s: %w", id, err)
		}
		if swapped.MatchedCount == 1 {
			return nil
		}
	}
}

// readExactly is read, but never returns the document of another key. Under a collation that merges
// keys, such as "abc" and "ABC", the first keeps the usual _id, where earlier releases look for it.
// The others get hashed ones, and keep them when the first expires.
func (s *Store) readExactly(ctx context.Context, id string) (document, error) {
	hashed := func() string { return s.service + ":exact:" + framed.Digest("fencepost.idempotency.collation.v1", id) }
	if s.mergesKeys.Load() {
		if err := s.collection.FindOne(ctx, bson.M{"_id": hashed()}).Err(); err == nil {
			return s.read(ctx, hashed())
		} else if !errors.Is(err, mongo.ErrNoDocuments) {
			return document{}, err
		}
	}
	current, err := s.read(ctx, id)
	if err != nil || current.ID == id {
		return current, err
	}
	s.mergesKeys.Store(true)
	// The first must not expire now: a concurrent caller would take its _id for this key.
	keep := bson.M{"$max": bson.M{"expiresAt": current.ReadAt.Add(freeKeyRetention)}}
	kept, err := s.collection.UpdateByID(ctx, current.ID, keep)
	switch {
	case err != nil:
		return document{}, err
	case kept.MatchedCount == 0:
		return s.readExactly(ctx, id)
	}
	return s.read(ctx, hashed())
}

// read is a write, for two reasons: it returns the server's time, and w:majority then proves that
// the value is current and cannot be rolled back. $$NOW would not do: it is fixed when the command
// starts, so it can be older than the value.
func (s *Store) read(ctx context.Context, id string) (current document, err error) {
	update := bson.D{
		{Key: "$currentDate", Value: bson.M{"readAt": true}},
		{Key: "$setOnInsert", Value: bson.D{
			{Key: "version", Value: version},
			{Key: "value", Value: bson.D{}},
			{Key: "expiresAt", Value: time.Now().Add(freeKeyRetention)},
		}},
	}
	upsert := options.FindOneAndUpdate().SetUpsert(true).SetReturnDocument(options.After)
	err = s.collection.FindOneAndUpdate(ctx, bson.M{"_id": id}, update, upsert).Decode(&current)
	return current, err
}
