package mongostore

// The driver serves the commands that wait for a connection in order. If the application has filled
// the pool with slow commands, a heartbeat would wait behind them until its lease has expired.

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
	"go.mongodb.org/mongo-driver/v2/x/mongo/driver/topology"
	"go.mongodb.org/mongo-driver/v2/x/mongo/driver/xoptions"

	"github.com/fencepost-sim/fencepost/internal/calltimeout"
)

const (
	reserveSize = 8 // connections to each server
	// disconnectWait bounds how long a command's reply waits for the reserve to disconnect. That
	// usually takes a round trip, but the driver also waits for its check of an unreachable server.
	disconnectWait = 250 * time.Millisecond
)

// reserve is a second client for the commands that keep a lease, while the pool of the user's
// client is full. A Store is never closed, so it is connected only while a command uses it.
type reserve struct {
	until atomic.Pointer[time.Time] // nil unless the pool has been full

	mu     sync.Mutex
	client *mongo.Client
	users  int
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

// acquire returns the reserve's client, which the caller must release. It returns nil if the
// reserve is not enabled, or if no client like the user's can be made.
func (r *reserve) acquire(original *mongo.Client) *mongo.Client {
	if until := r.until.Load(); until == nil || time.Now().After(*until) {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.client == nil {
		client, err := connectLike(original)
		if err != nil {
			return nil // the command waits for the user's pool, and its error names the remedy
		}
		r.client = client
	}
	r.users++
	return r.client
}

// release disconnects the client after its last user.
func (r *reserve) release() {
	r.mu.Lock()
	r.users--
	client, last := r.client, r.users == 0
	if last {
		r.client = nil
	}
	r.mu.Unlock()
	if last {
		disconnect(client)
	}
}

func disconnect(client *mongo.Client) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		// The timeout cuts short only the command endSessions, which Disconnect sends first.
		// Disconnect closes the connections in any case.
		_ = calltimeout.Run(context.Background(), time.Second, client.Disconnect)
	}()
	select {
	case <-done:
	case <-time.After(disconnectWait):
	}
}

// connectLike returns a client with a small pool, and with the servers, credentials, TLS settings
// and dialer of the original. It does not wait for a connection.
func connectLike(original *mongo.Client) (*mongo.Client, error) {
	servers, config, err := topologyOf(original)
	if err != nil {
		return nil, err
	}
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
