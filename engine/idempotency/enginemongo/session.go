package enginemongo

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
)

// lockWait is the longest that a handler at first keeps what it has removed locked, while it waits
// to pause or resume another subscription.
const lockWait = 4 * time.Second

// guardSession implements attempt.Session.
type guardSession struct {
	session *mongo.Session
	event   string
	// aborts counts those of Await.
	aborts int
}

func (s *guardSession) IsIn(ctx context.Context) bool {
	return mongo.SessionFromContext(ctx) == s.session
}

func (*guardSession) Leave(ctx context.Context) context.Context {
	return mongo.NewSessionContext(ctx, nil)
}

// Await has a random wait, so that one of two handlers in a deadlock gives way and the other goes
// on. It doubles after each abort, since the server may just be slow.
func (s *guardSession) Await(write func()) (hasAborted bool) {
	aborted := make(chan struct{})
	timer := time.AfterFunc(jittered(lockWait<<s.aborts, s.event, s.aborts), func() {
		defer close(aborted)
		s.aborts++
		s.abortOnServer()
	})
	defer func() {
		if hasAborted = !timer.Stop(); hasAborted {
			<-aborted
		}
	}()
	write()
	return false
}

// abortOnServer leaves the driver unaware, so the handler's next command fails as after any other
// abort. After AbortTransaction it would succeed, outside any transaction.
func (s *guardSession) abortOnServer() {
	ctx := mongo.NewSessionContext(context.Background(), s.session)
	// The cluster's default write concern might wait for ever, and the locks need no replication.
	abort := bson.D{{Key: "abortTransaction", Value: 1}, {Key: "writeConcern", Value: bson.M{"w": 1}}}
	_ = s.session.Client().Database("admin").RunCommand(ctx, abort) // if it fails, the server aborts later
}

// Conflict is the error that the server would give for the removal's write.
func (*guardSession) Conflict() error {
	return mongo.CommandError{
		Code: codeWriteConflict, Name: "WriteConflict", Labels: []string{labelTransient},
		Message: "the handler has paused or resumed a topic since its transaction began, and runs again",
	}
}
