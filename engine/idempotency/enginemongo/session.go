package enginemongo

import (
	"context"
	"errors"
	"fmt"

	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/readconcern"

	"github.com/fencepost-sim/fencepost/engine/internal/handlertime"
)

// guardSession implements attempt.Session.
type guardSession struct {
	guard   *Guard
	session *mongo.Session
	event   string
}

func (s guardSession) IsIn(ctx context.Context) bool {
	return mongo.SessionFromContext(ctx) == s.session
}

func (guardSession) Leave(ctx context.Context) context.Context {
	return mongo.NewSessionContext(ctx, nil)
}

// Aside outlasts the short writes of replicas and other operators, for about half a second.
func (s guardSession) Aside(ctx context.Context, write func(context.Context) error) error {
	const maxRetries = 7
	for try := 0; ; try++ {
		err := s.transactAside(ctx, write)
		if !hasLabel(err, labelTransient) || try == maxRetries {
			return err
		}
		waiting := handlertime.Begin(ctx)
		err = s.guard.sleep(ctx, backoff(s.event, try))
		waiting.End()
		if err != nil {
			return err
		}
	}
}

// transactAside reads the newest data, since an older snapshot would conflict under traffic.
func (s guardSession) transactAside(ctx context.Context, write func(context.Context) error) error {
	session, err := s.session.Client().StartSession()
	if err != nil {
		return fmt.Errorf("enginemongo: starting a session: %w", err)
	}
	defer session.EndSession(context.WithoutCancel(ctx)) // aborts after an error
	if err := begin(session, readconcern.Local()); err != nil {
		return err
	}
	if err := write(mongo.NewSessionContext(ctx, session)); err != nil {
		return err
	}
	return s.guard.commit(ctx, session, s.event)
}

func (guardSession) IsConflict(err error) bool {
	server, ok := errors.AsType[mongo.ServerError](err)
	return ok && server.HasErrorCode(codeWriteConflict) && server.HasErrorLabel(labelTransient)
}
