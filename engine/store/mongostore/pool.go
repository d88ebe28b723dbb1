package mongostore

// The engine shares the client's connection pool with the application, and with other engines.

import (
	"errors"
	"reflect"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"weak"

	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/x/mongo/driver/topology"
)

// pool is what all Stores of a client know of its connection pool. It must not refer to the client,
// which pools would then keep alive.
type pool struct {
	maxStreams int64 // 0 for no limit
	streams    atomic.Int64
	reserve    reserve
}

// pools maps a weak.Pointer[mongo.Client] to its *pool.
var pools sync.Map

// poolOf returns the pool of a client. One whose size cannot be read, as with a custom deployment,
// has no limit.
func poolOf(client *mongo.Client) *pool {
	_, config, err := topologyOf(client)
	if err != nil {
		return new(pool)
	}
	fresh := new(pool)
	if size := maxPoolSize(config); size > 0 {
		fresh.maxStreams = int64(max(size/4, 1))
	}
	key := weak.Make(client)
	shared, loaded := pools.LoadOrStore(key, fresh)
	if !loaded {
		runtime.AddCleanup(client, func(key weak.Pointer[mongo.Client]) { pools.Delete(key) }, key)
	}
	return shared.(*pool)
}

// topologyOf returns the client's view of its servers, and the settings with which it connects.
func topologyOf(client *mongo.Client) (*topology.Topology, *topology.Config, error) {
	servers, err := privateField[topology.Topology](client, "deployment")
	if err != nil {
		return nil, nil, err
	}
	config, err := privateField[topology.Config](servers, "cfg")
	return servers, config, err
}

// maxPoolSize returns 0 for a pool without a limit. The driver shows the size only to a further
// option, and ServerAPIFromServerOptions applies options without other effects.
func maxPoolSize(config *topology.Config) (size uint64) {
	read := topology.WithMaxConnections(func(configured uint64) uint64 {
		size = configured
		return configured
	})
	topology.ServerAPIFromServerOptions(config.ConnectTimeout, append(slices.Clone(config.ServerOpts), read))
	return size
}

// addStream counts a change stream, unless the pool has no room for it.
func (p *pool) addStream() bool {
	if open := p.streams.Add(1); p.maxStreams > 0 && open > p.maxStreams {
		p.removeStream()
		return false
	}
	return true
}

func (p *pool) removeStream() { p.streams.Add(-1) }

// isPoolFull reports whether a command has failed while it waited for a connection of a full pool.
// The driver returns the same type of error if the pool has room, but a new connection hangs.
func isPoolFull(err error) bool {
	waited, ok := errors.AsType[topology.WaitQueueTimeoutError](err)
	if !ok {
		return false
	}
	fields := reflect.ValueOf(waited)
	open, limit := fields.FieldByName("totalConnections"), fields.FieldByName("maxPoolSize")
	if !open.CanInt() || !limit.CanUint() { // another version of the driver
		return true
	}
	return limit.Uint() > 0 && uint64(open.Int()) >= limit.Uint()
}
