// Package simredis adds Redis to a world of package simtest.
//
//	cache := simredis.New(w, simredis.Options{})
//	w.Go("worker", func(ctx context.Context, p *simtest.Process) error {
//		client := redis.NewClient(&redis.Options{Addr: cache.Addr()})
//		return client.Incr(ctx, "visits").Err()
//	})
//
// Any client works. Keys expire in virtual time, and every command is an injection point, such as
// redis.incr. The package needs the deterministic runtime; see simtest.Main.
//
// [New] adds an embedded server, which needs only Go, and ends the test at a command that it lacks.
// [Start] runs the real redis-server or valkey-server instead.
//
// # The embedded server
//
// A redistest.NewMemory that is made inside a world is the same server. Its data types,
// transactions and Lua are tested against Redis 7.0, except for the text of errors. It differs in
// this:
//
//   - Scores are printed with the fewest digits, as by later versions.
//   - Lua's pairs and large collections have another order.
//   - Outside scripts, a scan without COUNT pages only under a fault.
//   - A key expires up to 1 ms earlier, and nothing is evicted.
//   - CONFIG returns an error, as on managed servers.
//   - INFO has the fields that describe the server, its clients and its keys, but few statistics.
//     Its figures for memory and CPU are constant.
//   - A failover drops the expiry of hash fields.
//
// # The real server
//
// Random commands follow the seed, but the figures of INFO differ between runs. A command that
// computes for 15 s ends the test.
//
// Replication, persistence, MONITOR, CLIENT PAUSE and CLIENT REPLY end the test too. Neither server
// takes quotes in inline commands, and WAIT returns 0.
package simredis

import (
	"github.com/alicebob/miniredis/v2"

	"github.com/fencepost-sim/fencepost/internal/backend/redis"
	"github.com/fencepost-sim/fencepost/simtest"
)

// Options configures [New] and [Start].
type Options struct {
	// Addr is the host and port in the simulated network. Set it for code with a fixed address, or
	// for a second server. Default redis.invalid:6379.
	Addr string
	// Failover makes the search try a failover that loses the last write.
	Failover bool
	// KeepDeadSessions makes the server miss that a client's host has vanished, as a real one does,
	// and makes the search try that fault, silent-crash. Until the server's keep-alive ends the
	// connection, after 5 to 10 minutes, the dead client's BLPOP still takes an element.
	KeepDeadSessions bool
}

// Redis is the embedded server of one run. The methods of miniredis, such as Get, List and Set,
// seed and check its keys without faults.
type Redis struct {
	*miniredis.Miniredis
	instance *Instance
}

// New adds an empty server. Call it in the function that builds the world.
func New(w *simtest.World, options Options) *Redis {
	store := redis.New()
	return &Redis{store.Data, attach(w, store.Store, options)}
}

// Addr returns the address that processes dial.
func (r *Redis) Addr() string { return r.instance.Addr() }

// Host returns the host of Addr.
func (r *Redis) Host() string { return r.instance.Host() }

// Port returns the port of Addr.
func (r *Redis) Port() string { return r.instance.Port() }

// URL returns Addr as a redis:// URL.
func (r *Redis) URL() string { return r.instance.URL() }

// Do is [Instance.Do].
func (r *Redis) Do(command string, args ...string) []string { return r.instance.Do(command, args...) }
