package idempotency

import (
	"context"
	"errors"
	"fmt"
)

// ContextKey is the type of the keys under which authentication leaves who is asking in a request's
// context, as text.
type ContextKey string

// TenantID is where the tenant is found.
const TenantID ContextKey = "tenantId"

// The places where the actor is looked for, in this order.
const (
	ActorID      ContextKey = "actorId"
	UserID       ContextKey = "userId"
	SubjectID    ContextKey = "subjectId"
	Subject      ContextKey = "sub"
	MembershipID ContextKey = "membershipId"
	PrincipalID  ContextKey = "principalId"
)

// actorKeys are interfaces already, so that looking costs no allocation.
var actorKeys = [...]any{ActorID, UserID, SubjectID, Subject, MembershipID, PrincipalID}

// TenantFrom returns the tenant that authentication has left in the context, or ErrTenantRequired.
func TenantFrom(ctx context.Context) (string, error) {
	if tenant, _ := ctx.Value(TenantID).(string); tenant != "" {
		return tenant, nil
	}
	return "", ErrTenantRequired
}

// ActorFrom returns the first actor that authentication has left in the context, or
// ErrActorRequired. It passes over none that is there but is no text, or empty: what comes after
// can be shared, as a membership is, and somebody would get another's answer.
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

// Unidentified is for middleware: it returns the error of a request whose tenant or actor was not
// found, missing (ErrTenantRequired or ErrActorRequired). That is all a client learns. What else
// the resolver said, such as that its database does not answer, goes to OnError.
func (g *Guard) Unidentified(missing, said error) error {
	if said != nil && !errors.Is(said, missing) {
		g.Report(fmt.Errorf("%w: %w", missing, said))
	}
	return missing
}

// BucketScope says who shares replays.
type BucketScope string

// The scopes. The scope is part of the key, so that they never meet.
const (
	ActorScope  BucketScope = "actor"  // each actor of a tenant has its own; the default
	TenantScope BucketScope = "tenant" // all actors of a tenant share one
)

// ParseKey checks a key that a client sent: 1 to 255 visible ASCII characters, or a quoted string
// of RFC 8941, which may also contain spaces and equals its bare form. Else ErrKeyInvalid.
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
