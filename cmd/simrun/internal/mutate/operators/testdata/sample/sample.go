// Package sample has something of everything that mistakes are made in.
package sample

import (
	"errors"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

type host interface {
	Now() time.Time
	Monotonic() time.Duration
}

type queue struct {
	host    host
	waiting []string
	closed  bool
}

func is(key string, value any) bson.E { return bson.E{Key: key, Value: value} }

func (q *queue) broadcast() {}

func (q *queue) filter(id string) (filter, update, sort bson.D) {
	filter = append(bson.D{is("_id", id), is("lockedUntil", bson.D{is("$lte", "$$NOW")})}, is("status", "pending"))
	return filter, bson.D{is("$set", bson.D{is("status", "done"), is("at", "$$NOW")})}, bson.D{is("at", int32(1))}
}

func (q *queue) push(one string) error {
	defer q.broadcast()
	if q.closed || len(q.waiting) >= 10 {
		return errors.New("full")
	}
	q.waiting = append(q.waiting, one)
	q.broadcast()
	return nil
}

func (q *queue) pop() (string, error) {
	until := q.host.Monotonic() + time.Second
	for len(q.waiting) == 0 && q.host.Monotonic() < until {
		continue
	}
	switch {
	case q.closed:
		return "", errors.New("closed")
	}
	return q.first()
}

// wait has a loop without which it does not end as a function must.
func (q *queue) wait() int {
	for {
		if q.closed {
			return len(q.waiting)
		}
	}
}

func (q *queue) first() (string, error) { return q.waiting[0], nil }

// Recovering functions are left as they are, and so are texts.
func (q *queue) recovering() { _ = recover(); q.broadcast() }

func (q *queue) String() string { return "queue" + time.Second.String() }
