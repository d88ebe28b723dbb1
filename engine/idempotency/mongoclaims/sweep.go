package mongoclaims

import (
	"context"
	"fmt"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/internal/protocol/record"
)

// Sweep implements claims.Store. The cursor is the last key scanned.
func (s *Store) Sweep(ctx context.Context, cursor claims.Cursor, limit int) (claims.SweepPage, error) {
	docs, err := s.scan(ctx, cursor, limit)
	if err != nil {
		return claims.SweepPage{}, fmt.Errorf("mongodb: scanning claims: %w", err)
	}
	page := claims.SweepPage{Scanned: len(docs), Matched: len(docs)}
	for _, doc := range docs {
		key := claims.Key(strings.TrimPrefix(doc.ID, s.service+":"))
		if len(docs) == limit {
			page.Next = claims.Cursor(key)
		}
		if doc.Value.State != record.Claimed {
			continue
		}
		var released bool
		err := s.transition(ctx, key, func(now time.Time, r *record.Record) { released = r.Sweep(now) })
		if err != nil {
			return page, err
		}
		if released {
			page.Released++
		}
	}
	return page, nil
}

type scanned struct {
	ID    string       `bson:"_id"`
	Value storedRecord `bson:"value"`
}

func (s *Store) scan(ctx context.Context, after claims.Cursor, limit int) (docs []scanned, err error) {
	ctx, cancel := s.operation(ctx)
	defer cancel()
	ids := bson.D{
		{Key: "$gt", Value: s.service + ":" + string(after)},
		{Key: "$lt", Value: s.service + ";"}, // ';' follows ':'
	}
	rows, err := s.collection.Find(ctx, bson.D{{Key: "_id", Value: ids}, {Key: "version", Value: version}},
		options.Find().SetSort(bson.M{"_id": 1}).SetLimit(int64(limit)).SetProjection(bson.M{"value.state": 1}))
	if err != nil {
		return nil, err
	}
	defer rows.Close(ctx) // Cursor.All would close it without a timeout
	for rows.Next(ctx) {
		var doc scanned
		if err := rows.Decode(&doc); err != nil {
			return nil, err
		}
		docs = append(docs, doc)
	}
	return docs, rows.Err()
}

// storedLease fixes the stored field names of a record.Lease.
type storedLease struct {
	Token   claims.Token `bson:"token"`
	Until   int64        `bson:"until"`
	TTL     int64        `bson:"ttl"`
	Fence   uint64       `bson:"fence"`
	Cursor  string       `bson:"cursor"`
	Expires int64        `bson:"expires"`
}

// SweepTurn implements claims.Store. The sweeper's lease has the service's name as its _id.
func (s *Store) SweepTurn(ctx context.Context, request claims.SweepRequest) (turn claims.SweepTurn, err error) {
	err = modify(ctx, s, s.service, func(now time.Time, stored *storedLease) int64 {
		turn = (*record.Lease)(stored).SweepTurn(now, request)
		return stored.Expires
	})
	return turn, err
}
