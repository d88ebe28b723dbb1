package simredis

import (
	"cmp"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/backend/redis"
	"github.com/fencepost-sim/fencepost/internal/backend/redis/external"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/simtest"
)

// Server is a real Redis or Valkey, shared by any number of runs.
type Server struct {
	pool    *external.Pool
	options Options
}

// Start prepares a real server, which lasts until the test ends. Call it outside the function that
// builds the world. It fails the test if the machine cannot run the server: that takes Linux, a C
// compiler, and redis-server or valkey-server of version 7 or later.
//
// FENCEPOST_REDIS_SERVER names the program. By default it is looked for on PATH.
func Start(t testing.TB, options Options) *Server {
	t.Helper()
	if simos.Current() != nil {
		panic("simredis: call Start before simtest.Check, and Server.In inside it")
	}
	pool, err := external.NewPool()
	if err != nil {
		t.Fatal("simredis:", err)
	}
	t.Cleanup(func() {
		if err := pool.Close(); err != nil {
			t.Error("simredis:", err)
		}
	})
	return &Server{pool, options}
}

// In adds the server to a world, empty and with its default configuration. Call it in the function
// that builds the world.
func (s *Server) In(w *simtest.World) *Instance {
	var server *external.Server
	var err error
	world := w.Stores()
	if hooks.Runtime.Outside(func() { server, err = s.pool.Take() }); err != nil {
		world.Fail(err)
		panic(err) // simtest reports the failure instead
	}
	return attach(w, redis.On(server), s.options)
}

// Instance is one run's view of a server.
type Instance struct {
	store      *redis.Store
	host, port string
}

func attach(w *simtest.World, store *redis.Store, options Options) *Instance {
	address := cmp.Or(options.Addr, "redis.invalid:6379")
	simos.Reserve(address)
	store.KeepDeadSessions = options.KeepDeadSessions
	store.Attach(w.Stores(), address, options.Failover)
	host, port, _ := net.SplitHostPort(address) // Attach has checked it
	instance := &Instance{store, host, port}
	w.Stores().Lists(state.Store{Name: "Redis at " + address, List: instance.list, Evict: instance.evict})
	return instance
}

// Addr returns the address that processes dial.
func (r *Instance) Addr() string { return net.JoinHostPort(r.host, r.port) }

// Host returns the host of Addr.
func (r *Instance) Host() string { return r.host }

// Port returns the port of Addr.
func (r *Instance) Port() string { return r.port }

// URL returns Addr as a redis:// URL.
func (r *Instance) URL() string { return "redis://" + r.Addr() }

// Do runs a command without faults, to seed or check keys. It returns the strings and numbers of
// the reply, in order, and none for a null. It panics on an error, and does not block.
func (r *Instance) Do(command string, args ...string) (values []string) {
	simos.Detached(func() {
		reply := r.store.Do(command, args...)
		if values = reply.Strings(); reply.Failed() {
			panic(fmt.Errorf("simredis: %s: %s", strings.ToUpper(command), reply.Text))
		}
	})
	return values
}
