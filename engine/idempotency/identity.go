package idempotency

import (
	"context"
	"errors"
	"fmt"
)

// ContextKey is the type of the context keys under which authentication middleware stores the
// caller's identity. The values must be strings.
type ContextKey string

// TenantID is the context key of the tenant.
const TenantID ContextKey = "tenantId"

// The context keys of the actor, in lookup order.
const (
	ActorID      ContextKey = "actorId"
	UserID       ContextKey = "userId"
	SubjectID    ContextKey = "subjectId"
	Subject      ContextKey = "sub"
	MembershipID ContextKey = "membershipId"
	PrincipalID  ContextKey = "principalId"
)

// actorKeys holds interface values, so that lookups do not allocate.
var actorKeys = [...]any{ActorID, UserID, SubjectID, Subject, MembershipID, PrincipalID}

// TenantFrom returns the tenant stored in ctx under [TenantID], or [ErrTenantRequired].
func TenantFrom(ctx context.Context) (string, error) {
	if tenant, _ := ctx.Value(TenantID).(string); tenant != "" {
		return tenant, nil
	}
	return "", ErrTenantRequired
}

// ActorFrom returns the value of the first actor key that is set in ctx, or [ErrActorRequired].
//
// An empty or non-string value is an error too. Falling back to a later key, such as a shared
// membership, could replay one user's response to another.
func ActorFrom(ctx context.Context) (string, error) {
	for _, key := range actorKeys {
		found := ctx.Value(key)
		if actor, _ := found.(string); actor != "" {
			return actor, nil
		}
		if found != nil {
			break
		}
	}
	return "", ErrActorRequired
}

// Unidentified is for middleware that could not resolve a tenant or an actor. It returns missing
// ([ErrTenantRequired] or [ErrActorRequired]), which is all that the client should see. The
// resolver's own error, cause, goes to Config.OnError.
func (g *Guard) Unidentified(missing, cause error) error {
	if cause != nil && !errors.Is(cause, missing) {
		g.Report(fmt.Errorf("%w: %w", missing, cause))
	}
	return missing
}

// BucketScope determines which callers share idempotency keys, and so replays.
type BucketScope string

// The scopes. The scope is part of the key, so keys of different scopes never collide.
const (
	ActorScope  BucketScope = "actor"  // each actor has its own keys; the default
	TenantScope BucketScope = "tenant" // all actors of a tenant share keys
)

// ParseKey validates a client's idempotency key: 1 to 255 visible ASCII characters, or an RFC 8941
// quoted string, which may also contain spaces. It returns the unquoted key, or [ErrKeyInvalid].
func ParseKey(text string) (string, error) {
	lowest := byte('!')
	if len(text) > 0 && text[0] == '"' {
		bare, ok := unquote(text)
		if !ok {
			return "", ErrKeyInvalid
		}
		text, lowest = bare, ' '
	}
	if len(text) == 0 || len(text) > 255 {
		return "", ErrKeyInvalid
	}
	for i := range len(text) {
		if text[i] < lowest || text[i] > '~' {
			return "", ErrKeyInvalid
		}
	}
	return text, nil
}

// unquote reads a quoted string (RFC 8941, section 3.3.3: only \" and \\ are escapes).
func unquote(text string) (string, bool) {
	body := make([]byte, 0, len(text))
	for i := 1; i < len(text); i++ {
		switch c := text[i]; c {
		case '"':
			return string(body), i == len(text)-1
		case '\\':
			i++
			if i == len(text) || (text[i] != '"' && text[i] != '\\') {
				return "", false
			}
			body = append(body, text[i])
		default:
			body = append(body, c)
		}
	}
	return "", false
}
