// Package lock has two locks in MongoDB: Lock looks correct but is not, and LockInTime fixes it.
// The test finds the bug; docs/guide/invariants.md explains how.
package lock

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
)

// Lock takes the lock, or returns false if another process holds it. It expires after 30 s, in
// case its holder dies.
func Lock(ctx context.Context, locks *mongo.Collection, owner string) (bool, error) {
	now := time.Now()
	free := bson.M{"_id": "lock", "until": bson.M{"$lt": now}}
	take := bson.M{"$set": bson.M{"owner": owner, "until": now.Add(30 * time.Second)}}
	_, err := locks.UpdateOne(ctx, free, take, options.UpdateOne().SetUpsert(true))
	if mongo.IsDuplicateKeyError(err) {
		return false, nil
	}
	return err == nil, err
}

// Unlock releases the lock, whoever holds it.
func Unlock(ctx context.Context, locks *mongo.Collection) error {
	_, err := locks.DeleteOne(ctx, bson.M{"_id": "lock"})
	return err
}

// LockInTime takes the lock for up to 15 s of work. Only the server's clock decides when a lease
// expires, since the clocks of processes differ. It returns false after a late reply, because the
// lease could expire before the work is done.
func LockInTime(ctx context.Context, locks *mongo.Collection, owner string) (bool, error) {
	start := time.Now()
	free := bson.M{"$lt": bson.A{"$until", "$$NOW"}} // also if the document is new
	ifFree := func(then any, otherwise string) bson.M { return bson.M{"$cond": bson.A{free, then, otherwise}} }
	attempt := bson.NewObjectID()
	take := bson.A{bson.M{"$set": bson.M{
		"owner":   ifFree(bson.M{"$literal": owner}, "$owner"),
		"attempt": ifFree(attempt, "$attempt"),
		"until":   ifFree(bson.M{"$add": bson.A{"$$NOW", 30_000}}, "$until"),
	}}}
	var lock struct{ Attempt bson.ObjectID }
	upsert := options.FindOneAndUpdate().SetUpsert(true).SetReturnDocument(options.After)
	err := locks.FindOneAndUpdate(ctx, bson.M{"_id": "lock"}, take, upsert).Decode(&lock)
	return lock.Attempt == attempt && time.Since(start) < 15*time.Second, err
}

// UnlockOwn releases the lock if owner still holds it.
func UnlockOwn(ctx context.Context, locks *mongo.Collection, owner string) error {
	_, err := locks.DeleteOne(ctx, bson.M{"_id": "lock", "owner": owner})
	return err
}
