package main

import (
	"context"
	"errors"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// server is a queue on MongoDB, whose cost to the database can be measured.
type server interface {
	serverCPU(ctx context.Context) (time.Duration, error)
	awaitRetention(ctx context.Context) error
}

// serverCPU is the time that the server has used so far, for anything.
func (d database) serverCPU(ctx context.Context) (time.Duration, error) {
	var status struct {
		Extra struct {
			User   int64 `bson:"user_time_us"`
			System int64 `bson:"system_time_us"`
		} `bson:"extra_info"`
	}
	err := d.RunCommand(ctx, bson.D{{Key: "serverStatus", Value: 1}}).Decode(&status)
	return time.Duration(status.Extra.User+status.Extra.System) * time.Microsecond, err
}

// awaitRetention waits until the history of the engine or of Pulse is deleted. The other queues
// keep theirs.
func (d database) awaitRetention(ctx context.Context) error {
	for end := time.Now().Add(5 * time.Minute); time.Now().Before(end); time.Sleep(time.Second) {
		deliveries, deliveriesErr := d.Collection("orionjs.pulse.deliveries").EstimatedDocumentCount(ctx)
		attempts, attemptsErr := d.Collection("orionjs.pulse.history").EstimatedDocumentCount(ctx)
		if err := errors.Join(deliveriesErr, attemptsErr); err != nil || deliveries+attempts == 0 {
			return err
		}
	}
	return errors.New("the history is still there after five minutes")
}
