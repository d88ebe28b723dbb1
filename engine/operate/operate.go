// Package operate inspects an engine's deliveries, and retries, skips, dismisses, pauses and
// removes them. It talks only to the database, so it needs no running engine. See
// docs/engine/operating.md.
//
//	client, err := operate.New(operate.Options{Store: mongostore.New(database)})
//	...
//	result, err := client.RetryAll(ctx, operate.Filter{ErrorContains: "503"},
//		operate.Request{By: "oncall", Reason: "provider is back"})
//
// One fenced write commits each action. If the caller dies after it, any replica completes the
// action. After an error that wraps [store.ErrUnknownOutcome], repeat the call.
//
// In a transaction, say when an action takes effect: wrap its context in [Immediately] or
// [OnCommit]. An action without either returns [ErrInvalid]. A query needs no wrapper.
package operate

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

var (
	// ErrInvalid is wrapped by errors about arguments.
	ErrInvalid = errors.New("invalid argument")
	// ErrNotFound is wrapped if there is no such subscription or delivery.
	ErrNotFound = errors.New("not found")
	// ErrRefused is wrapped if the stored state does not allow an action. Nothing was changed.
	ErrRefused = errors.New("refused")
)

// Options configure a [Client].
type Options struct {
	// Store is the engine's database, for example mongostore.New(database).
	Store store.Store
	// CollectionPrefix is that of the engine. Default "orionjs.pulse".
	CollectionPrefix string
	// Host supplies IDs and timers. Only a simulation sets it.
	Host host.Host
}

// Client is safe for concurrent use. It creates no collection and no index.
type Client struct {
	store store.Store
	host  host.Host
	sizes *sizes.Table // nil in production
	// readPoint is the injection point of its queries.
	readPoint store.Point
	// fence narrows the write of one action. Only the copy that fencedBy returns has one.
	fence fence

	prefix                                     string
	events, subscriptions, deliveries, history string
}

// New returns a client. It does not connect.
func New(o Options) (*Client, error) {
	if o.Store == nil {
		return nil, fmt.Errorf("%w: Options.Store is nil", ErrInvalid)
	}
	if o.Host == nil {
		o.Host = host.New(host.Options{})
	}
	prefix := cmp.Or(o.CollectionPrefix, "orionjs.pulse")
	return &Client{
		store: o.Store, host: o.Host, sizes: sizes.OfHost(o.Host), readPoint: protocol.OperatorRead, prefix: prefix,
		events: prefix + ".events", subscriptions: prefix + ".subscriptions",
		deliveries: prefix + ".deliveries", history: prefix + ".history",
	}, nil
}

// commandsOf builds the commands that operators share with a group's replicas. None takes a lease.
func (c *Client) commandsOf(group string) *lifecycle.Commands {
	return lifecycle.NewCommands(c.prefix, group, 0)
}
