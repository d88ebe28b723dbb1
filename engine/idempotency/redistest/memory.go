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
	"github.com/alicebob/miniredis/v2/server"
	"github.com/redis/go-redis/v9"
)

// Memory is a go-redis client on a server of its own, in this process and without a network. It
// runs Lua scripts, and works inside a bubble of testing/synctest.
type Memory struct {
	*redis.Client
	// Server is for what a client cannot do, such as SetTime. Keys expire by its clock.
	Server *miniredis.Miniredis
}

// NewMemory starts the server. Close ends both.
func NewMemory() *Memory {
	s := miniredis.NewMiniRedis()
	s.ClockTTL(true)
	dial := func(context.Context, string, string) (net.Conn, error) {
		inner, err := s.Dial()
		if err != nil {
			return nil, err
		}
		return newBuffered(inner), nil
	}
	if first, err := s.Dial(); err == nil { // it starts the server, which cannot fail without a port
		_ = first.Close()
	}
	s.Server().SetPreHook(info)
	client := redis.NewClient(&redis.Options{Addr: address, Dialer: dial, ContextTimeoutEnabled: true, DisableIdentity: true})
	return &Memory{client, s}
}

// address is nobody's. It has numbers, since go-redis would look a name up, which a bubble of
// testing/synctest cannot bear.
const address = "127.0.0.1:6379"

// Close ends the client, and then the server.
func (m *Memory) Close() error {
	defer m.Server.Close()
	return m.Client.Close()
}

// info answers INFO for the sections that the guards ask for and miniredis lacks.
func info(peer *server.Peer, command string, args ...string) bool {
	if command != "INFO" || len(args) != 1 {
		return false
	}
	switch args[0] {
	case "memory":
		peer.WriteBulk("# Memory\r\nmaxmemory:0\r\nmaxmemory_policy:noeviction\r\n")
	case "server":
		peer.WriteBulk("# Server\r\nrun_id:memory\r\n")
	default:
		return false
	}
	return true
}
