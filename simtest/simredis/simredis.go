// Package simredis adds an embedded Redis to a world of package simtest.
//
//	cache := simredis.New(w, simredis.Options{})
//	w.Go("worker", func(ctx context.Context, p *simtest.Process) error {
//		client := redis.NewClient(&redis.Options{Addr: cache.Addr()})
//		return client.Incr(ctx, "visits").Err()
//	})
//
// Any client works. Keys expire in virtual time, and every command is an injection point, such as
// redis.incr. The package needs the deterministic runtime; see simtest.Main.
package simredis

import (
	"cmp"
	"net"

	"github.com/alicebob/miniredis/v2"

	"github.com/fencepost-sim/fencepost/internal/backend/redis"
	"github.com/fencepost-sim/fencepost/simtest"
)

// Options configures [New].
type Options struct {
	// Addr is the host and port in the simulated network. Set it for code with a fixed address, or
	// for a second server. Default redis.invalid:6379.
	Addr string
	// Failover makes the search try a failover that loses the last write.
	Failover bool
}

// Redis is the server of one run. The methods of miniredis, such as Get, List and Set, seed and
// check its keys without faults.
type Redis struct {
	*miniredis.Miniredis
	host, port string
}

// New adds an empty server. Call it in the function that builds the world.
func New(w *simtest.World, options Options) *Redis {
	world, address := w.Stores(), cmp.Or(options.Addr, "redis.invalid:6379")
	store := redis.New()
	store.Attach(world, address, options.Failover)
	host, port, _ := net.SplitHostPort(address) // Attach has checked it
	return &Redis{store.Data, host, port}
}

// Addr returns the address that processes dial.
func (r *Redis) Addr() string { return net.JoinHostPort(r.host, r.port) }

// Host returns the host of Addr.
func (r *Redis) Host() string { return r.host }

// Port returns the port of Addr.
func (r *Redis) Port() string { return r.port }

// URL returns Addr as a redis:// URL.
func (r *Redis) URL() string { return "redis://" + r.Addr() }
