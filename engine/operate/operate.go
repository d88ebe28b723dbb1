// Package operate inspects an engine's deliveries, and retries, skips, pauses and removes them.
// It talks only to the database, so it needs no running engine. See docs/engine/operating.md.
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
// [OnCommit].
//
// # Without a wrapper
//
// An action joins your own transaction on the client of Options.Store, and runs outside that of
// another client. It also joins the transaction of an enginemongo guard, except for Pause and
// Resume, which take effect at once and stay if the handler fails. So an event can run before the
// handler that has resumed its topic commits.
//
// The handler sees its own pause. A rerun after an unrelated conflict counts it as Changed again,
// unless anyone else has called Pause or Resume since. A later attempt may not, so end a temporary
// pause with defer and context.WithoutCancel. A call that does not join waits for any transaction
// that has locked its subscription. It may then be refused; under a guard it tries again by itself.
//
// Under a guard, these calls join after all:
//
//   - Resume after a skip, a retry or a removal in the same subscription, unless it ends a pause
//     that this attempt has begun. Or else a replica could handle an event before its skip commits.
//     If the handler fails, the topic stays paused.
//   - Pause or Resume after one that has joined, or after any removal, unless this run has already
//     paused or resumed that subscription outside. A write outside could deadlock by then. If the
//     handler fails, the guard repeats the last such call for each subscription outside, unless
//     anyone else has called either since. That includes a Resume that has failed for the state of
//     the transaction, but not one whose context was cancelled, nor a Pause that has failed.
//
// A call that joins can conflict, as [OnCommit] describes. Remove also writes the subscriptions of
// the group's successors. The handler's own pause may be the cause, as in Pause and then Remove, so
// all calls of the reruns join, as in the second item. What the first run has paused or resumed
// stays so, but Overview and Show hide that from a rerun until it calls either, and that call
// counts as Changed again. If the first run has resumed a topic, and a request with another By or
// Reason has paused it since, the rerun's Resume does nothing.
//
// If an attempt fails after such a conflict, the next one under the same Guard joins and locks as a
// rerun would. A Guard remembers the last 1,024 of those attempts.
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
