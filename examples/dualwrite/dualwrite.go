// Package dualwrite stores an order in PostgreSQL, and queues its shipment in Redis. No transaction
// spans both, so Place can lose the shipment. PlaceWithOutbox and Relay cannot.
package dualwrite

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"
)

// Schema creates the shop's tables.
const Schema = `
create table orders (id text primary key);
create table outbox (order_id text)`

// Shop takes orders. Placing an order again does nothing, so callers may retry.
type Shop struct {
	DB    *pgx.Conn
	Queue *redis.Client
}

const insertOrder = "insert into orders values ($1) on conflict do nothing"

// Place is faulty. If it stops after the insert, its retry mistakes the order for a duplicate.
func (s Shop) Place(ctx context.Context, id string) error {
	inserted, err := s.DB.Exec(ctx, insertOrder, id)
	if err != nil || inserted.RowsAffected() == 0 {
		return err
	}
	return s.Queue.RPush(ctx, "shipments", id).Err()
}

// PlaceWithOutbox commits the order together with the intent to ship it.
func (s Shop) PlaceWithOutbox(ctx context.Context, id string) error {
	return pgx.BeginFunc(ctx, s.DB, func(tx pgx.Tx) error {
		inserted, err := tx.Exec(ctx, insertOrder, id)
		if err == nil && inserted.RowsAffected() > 0 {
			_, err = tx.Exec(ctx, "insert into outbox values ($1)", id)
		}
		return err
	})
}

// Relay empties the outbox into the queue. It may queue a shipment twice, so consumers deduplicate.
func (s Shop) Relay(ctx context.Context) error {
	for {
		var id string
		err := s.DB.QueryRow(ctx, "select order_id from outbox limit 1").Scan(&id)
		if errors.Is(err, pgx.ErrNoRows) {
			return nil
		} else if err != nil {
			return err
		}
		if err := s.Queue.RPush(ctx, "shipments", id).Err(); err != nil {
			return err
		}
		if _, err := s.DB.Exec(ctx, "delete from outbox where order_id = $1", id); err != nil {
			return err
		}
	}
}
