// Package redistest has two doubles of a Redis client, for the tests of any code that uses
// go-redis.
//
//	client, failing := redistest.NewMemory(), &redistest.Failing{}
//	client.AddHook(failing)
//	failing.Next("incr", redistest.LoseReply) // it is done, and the caller does not hear of it
//
// [Memory] is a client whose server lives in the process of the test. [Failing] is a hook that
// makes a client fail as the test tells it, be its server in memory or real.
package redistest

import (
	"context"
	"net"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	store "github.com/fencepost-sim/fencepost/internal/backend/redis"
	"github.com/fencepost-sim/fencepost/internal/runtime/simos"
)

// Memory is a go-redis client on a server of its own, in this process and without a network. It
// runs Lua scripts, and works inside a bubble of testing/synctest.
//
// If it is made in a world of package simtest, under the deterministic runtime, each process has
// its own connections, and faults are injected at every command.
type Memory struct {
	*redis.Client
	// Server is for what a client cannot do, such as SetTime. Keys expire by its clock.
	Server *miniredis.Miniredis
}

// NewMemory starts the server. Close ends both.
func NewMemory() *Memory {
	s := store.New()
	options := &redis.Options{Addr: address, ContextTimeoutEnabled: true, DisableIdentity: true}
	options.Dialer = func(context.Context, string, string) (net.Conn, error) {
		inner, err := s.Data.Dial()
		if err != nil {
			return nil, err
		}
		return newBuffered(inner), nil
	}
	if process := simos.Current(); process != nil {
		options.Dialer = s.AttachShared(process.Stores())
		options.PoolSize = 256 // a killed process never returns its connections
	}
	return &Memory{redis.NewClient(options), s.Data}
}

// address is nobody's. It has numbers, since go-redis would look a name up, which a bubble of
// testing/synctest cannot bear.
const address = "127.0.0.1:6379"

// Close ends the client, and then the server.
func (m *Memory) Close() error {
	defer m.Server.Close()
	return m.Client.Close()
}
