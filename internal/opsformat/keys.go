package opsformat

// Ordering keys as they are shown, and as people type them back.

import (
	"context"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/engine/operate"
)

// NoKey stands for the ordering key that the events without one share.
const NoKey = "(no key)"

// QuoteKey formats an ordering key for a terminal, so that its spaces show.
func QuoteKey(key string) string {
	if key == "" {
		return NoKey
	}
	return strconv.Quote(key)
}

// ResolveKey returns the ordering key that a typed text names. That is the text without the spaces
// and quotes around it, unless a delivery in the scope has the text itself as its key. Deliveries
// in every state count, so that a repeated command does not move on to another key.
func ResolveKey(ctx context.Context, c *operate.Client, scope operate.Scope, typed string) (string, error) {
	clean := strings.TrimSpace(typed)
	if unquoted, err := strconv.Unquote(clean); err == nil && unquoted != "" {
		clean = unquoted
	}
	if clean == typed || clean == "" {
		return typed, nil
	}
	states := []operate.State{operate.Failed, operate.Pending, operate.Dismissed, operate.Skipped, operate.Succeeded}
	for _, state := range states {
		isKnown, err := Matches(ctx, c, operate.Filter{Scope: scope, State: state, OrderingKey: typed})
		if isKnown || err != nil {
			return typed, err
		}
	}
	return clean, nil
}

// Matches reports whether the filter selects any delivery.
func Matches(ctx context.Context, c *operate.Client, f operate.Filter) (bool, error) {
	page, err := c.List(ctx, operate.Query{Filter: f, Limit: 1})
	return len(page.Deliveries) > 0 || page.Next != "", err
}
