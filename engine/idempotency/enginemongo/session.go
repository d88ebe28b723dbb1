package enginemongo

import (
	"context"
	"fmt"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
)

// lockWait is the longest that a handler at first keeps what it has removed locked, while it waits
// to pause or resume another subscription.
const lockWait = 4 * time.Second

// guardSession implements attempt.Session.
type guardSession struct {
	session *mongo.Session
	key     attempt.Key
}

func (s guardSession) IsIn(ctx context.Context) bool {
	return mongo.SessionFromContext(ctx) == s.session
}

func (guardSession) Leave(ctx context.Context) context.Context {
	return mongo.NewSessionContext(ctx, nil)
}

// Await has a random wait, so that one of two handlers in a deadlock gives way and the other goes
// on. It allows for at least twice the slowest write, since the server may just be slow.
func (s guardSession) Await(slowest time.Duration, write func()) (took time.Duration) {
	handler := fmt.Sprint(s.key.Group, s.key.Topic, s.key.Event, slowest)
	wait := jittered(max(lockWait, 4*slowest), handler, 0)
	aborted := make(chan struct{})
	began := time.Now()
	timer := time.AfterFunc(wait, func() {
		defer close(aborted)
		s.abortOnServer()
	})
	defer func() {
		if !timer.Stop() {
			took = time.Since(began)
			<-aborted
		}
	}()
	write()
	return 0
}

// abortOnServer leaves the driver unaware, so the handler's next command fails as after any other
// abort. After AbortTransaction it would succeed, outside any transaction.
func (s guardSession) abortOnServer() {
	ctx := mongo.NewSessionContext(context.Background(), s.session)
	// The cluster's default write concern might wait for ever, and the locks need no replication.
	abort := bson.D{{Key: "abortTransaction", Value: 1}, {Key: "writeConcern", Value: bson.M{"w": 1}}}
	_ = s.session.Client().Database("admin").RunCommand(ctx, abort) // if it fails, the server aborts later
}

// Conflict is the error that the server would give for the removal's write.
func (guardSession) Conflict() error {
	return mongo.CommandError{
		Code: codeWriteConflict, Name: "WriteConflict", Labels: []string{labelTransient},
		Message: "the handler has paused or resumed a topic since its transaction began, and runs again",
	}
}
