package mongostore

// The driver serves the commands that wait for a connection in order. If the application has filled
// the pool with slow commands, a heartbeat would wait behind them until its lease has expired, and
// no next event would start.

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.mongodb.org/mongo-driver/v2/event"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/x/mongo/driver/description"
	"go.mongodb.org/mongo-driver/v2/x/mongo/driver/topology"
	"go.mongodb.org/mongo-driver/v2/x/mongo/driver/xoptions"

	"github.com/fencepost-sim/fencepost/internal/calltimeout"
)

const reserveSize = 8 // connections to each server

// reserve is a second client for the engine's own commands, while the pool of the user's
// client is full. A Store is never closed, so the reserve disconnects by itself: when it has not
// been needed for a while, or when the user's client does.
type reserve struct {
	until atomic.Pointer[time.Time] // nil unless the pool has been full

	mu        sync.Mutex
	client    *mongo.Client
	keptUntil time.Time
}

// enableFor sends commands through the reserve for at least the duration. They then try the user's
// pool again.
func (r *reserve) enableFor(duration time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	until := time.Now().Add(duration)
	if current := r.until.Load(); current == nil || until.After(*current) {
		r.until.Store(&until)
	}
}

// idleTimeouts is for how many timeouts of a command the reserve stays connected after it. A
// timeout is a quarter of a lease. Within a lease the next heartbeat has come, has found the user's
// pool still full, and has come again.
const idleTimeouts = 4

// clientFor returns the reserve's client for a command with the timeout. It returns nil if the
// reserve is not enabled, or if no client like the user's can be made.
func (r *reserve) clientFor(original *mongo.Client, timeout time.Duration) *mongo.Client {
	if until := r.until.Load(); until == nil || time.Now().After(*until) {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.client == nil && r.connect(original) != nil {
		return nil // the command waits for the user's pool, and its error names the remedy
	}
	if until := time.Now().Add(idleTimeouts * timeout); until.After(r.keptUntil) {
		r.keptUntil = until
	}
	return r.client
}

func (r *reserve) connect(original *mongo.Client) error {
	servers, config, err := topologyOf(original)
	if err != nil {
		return err
	}
	changes, err := servers.Subscribe() // its channel is closed when the user's client disconnects
	if err != nil {
		return err
	}
	client, err := connectLike(original, servers, config)
	if err != nil {
		return errors.Join(err, servers.Unsubscribe(changes))
	}
	r.client = client
	go func() {
		r.retireWhenIdle(changes.Updates)
		_ = servers.Unsubscribe(changes)
		// The timeout cuts short only the command endSessions, which Disconnect sends first.
		// Disconnect closes the connections in any case.
		_ = calltimeout.Run(context.Background(), time.Second, client.Disconnect)
	}()
	return nil
}

// retireWhenIdle waits until keptUntil has passed or the channel is closed, and drops the client.
func (r *reserve) retireWhenIdle(changes <-chan description.Topology) {
	for connected := true; ; {
		r.mu.Lock()
		left := time.Until(r.keptUntil)
		if left <= 0 || !connected {
			r.client = nil
			r.mu.Unlock()
			return
		}
		r.mu.Unlock()
		select {
		case _, connected = <-changes:
		case <-time.After(left):
		}
	}
}

// connectLike returns a client with a small pool, and with the servers, credentials, TLS settings
// and dialer of the original. It does not wait for a connection.
func connectLike(original *mongo.Client, servers *topology.Topology, config *topology.Config) (*mongo.Client, error) {
	opts, err := commandOptions(original, config)
	if err != nil {
		return nil, err
	}
	small := *config
	// The driver would resolve a URI again, without a deadline.
	small.URI = ""
	small.SeedList = nil
	for _, server := range servers.Description().Servers {
		small.SeedList = append(small.SeedList, server.Addr.String())
	}
	if len(small.SeedList) == 0 {
		return nil, mongo.ErrClientDisconnected
	}
	// The user's monitors would take the end of this topology and its pools for that of their own.
	small.ServerMonitor = nil
	small.ServerOpts = append(slices.Clone(config.ServerOpts),
		topology.WithServerMonitor(func(*event.ServerMonitor) *event.ServerMonitor { return nil }),
		topology.WithConnectionPoolMonitor(func(*event.PoolMonitor) *event.PoolMonitor { return nil }),
		topology.WithMinConnections(func(uint64) uint64 { return 0 }),
		topology.WithMaxConnections(func(uint64) uint64 { return reserveSize }))
	deployment, err := topology.New(&small)
	if err != nil {
		return nil, err
	}
	if err := xoptions.SetInternalClientOptions(opts, "deployment", deployment); err != nil {
		return nil, err
	}
	return mongo.Connect(opts)
}

// commandOptions returns the settings of a client that belong to its commands, not to its topology.
// A server may insist on a version of the Stable API, or reject retryable writes.
func commandOptions(client *mongo.Client, config *topology.Config) (*options.ClientOptions, error) {
	monitor, err := privateField[event.CommandMonitor](client, "monitor")
	if err != nil {
		return nil, err
	}
	retryWrites := reflect.ValueOf(client).Elem().FieldByName("retryWrites")
	if retryWrites.Kind() != reflect.Bool {
		return nil, errors.New("the client has no field retryWrites")
	}
	opts := options.Client().SetMonitor(monitor).SetRetryWrites(retryWrites.Bool())
	if api := topology.ServerAPIFromServerOptions(config.ConnectTimeout, config.ServerOpts); api != nil {
		opts.SetServerAPIOptions(&options.ServerAPIOptions{
			ServerAPIVersion: options.ServerAPIVersion(api.ServerAPIVersion), Strict: api.Strict, DeprecationErrors: api.DeprecationErrors,
		})
	}
	return opts, nil
}
