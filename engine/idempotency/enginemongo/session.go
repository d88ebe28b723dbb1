package enginemongo

import (
	"context"
	"errors"

	"go.mongodb.org/mongo-driver/v2/mongo"
)

// guardSession implements attempt.Session.
type guardSession struct{ session *mongo.Session }

func (s guardSession) IsIn(ctx context.Context) bool {
	return mongo.SessionFromContext(ctx) == s.session
}

func (guardSession) Leave(ctx context.Context) context.Context {
	return mongo.NewSessionContext(ctx, nil)
}

func (guardSession) IsConflict(err error) bool {
	server, ok := errors.AsType[mongo.ServerError](err)
	return ok && server.HasErrorCode(codeWriteConflict) && server.HasErrorLabel(labelTransient)
}
