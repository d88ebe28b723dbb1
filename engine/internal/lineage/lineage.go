// Package lineage tells a guard which consumer groups share the event that is being handled. The
// handler's context carries that, so it survives when a router builds another engine.Event.
package lineage

import (
	"context"
	"slices"
	"strings"
)

// Lineage is the succession of groups that may handle one event.
type Lineage struct {
	// Groups is the engine's group, and then those that it has replaced, newest first.
	Groups []string
	// Resolve asks the database for the current Groups, and for the group whose claim key receivers
	// get. rebuilt says that the guard's event was built field by field.
	Resolve func(rebuilt bool) (groups []string, keyGroup string, err error)
	// Attempt is the context that the engine gave the handler, and that Resolve uses. The one that
	// reaches a guard may carry a transaction, or never end.
	Attempt context.Context
}

type contextKey struct{}

// With returns a context that carries the lineage.
func With(ctx context.Context, l Lineage) context.Context {
	return context.WithValue(ctx, contextKey{}, l)
}

// From returns the context's lineage. It is zero if no other group shares the event.
func From(ctx context.Context) Lineage {
	l, _ := ctx.Value(contextKey{}).(Lineage)
	return l
}

// Names returns name, and what name would be in each replaced group. A handler may have extended
// its group's name, as in "billing/email".
func Names(name string, groups []string) []string {
	names := []string{name}
	for _, group := range groups {
		if other := strings.Replace(name, groups[0], group, 1); !slices.Contains(names, other) {
			names = append(names, other)
		}
	}
	return names
}

// Groups returns the Lineage field of an event, or the context's groups if the event lacks it.
func Groups(ctx context.Context, ofEvent string) []string {
	if ofEvent == "" {
		return From(ctx).Groups
	}
	return Decode(ofEvent)
}

// Encode returns the value of a Lineage field.
func Encode(groups []string) string { return strings.Join(groups, "\x00") }

// Decode reverses Encode.
func Decode(field string) []string {
	return strings.FieldsFunc(field, func(r rune) bool { return r == 0 })
}
