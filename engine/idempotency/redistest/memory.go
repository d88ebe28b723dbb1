// Package redistest has test doubles for any code that uses go-redis.
//
//	client, failing := redistest.NewMemory(), &redistest.Failing{}
//	client.AddHook(failing)
//	failing.Next("incr", redistest.LoseReply) // INCR is applied, but the caller gets a timeout
//
// [Memory] is a client with an in-process server. [Failing] is a hook that injects failures into
// any client, in-memory or real.
package redistest

import (
	"context"
	"net"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	store "github.com/fencepost-sim/fencepost/internal/backend/redis"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Memory is a go-redis client with its own in-process server and no network. It runs Lua scripts,
// and works inside a testing/synctest bubble.
//
// When it is created in a simtest world, under the deterministic runtime, each process has its own
// connections, and faults are injected at every command.
type Memory struct {
	*redis.Client
	// Server gives direct access to the server, for example to call SetTime. Keys expire by its
	// clock.
	Server *miniredis.Miniredis
}

// NewMemory starts a server and returns its client. Close stops both.
//
// In real time the client waits a minute for a reply, or until its context's deadline. After the
// few seconds that go-redis waits by default it would resend the command, so a slow machine would
// apply it twice. In virtual time the default holds.
func NewMemory() *Memory {
	s := store.New()
	//lint:ignore SA1019 A user may hold go-redis at 9.7.0, which lacks the new spelling.
	options := &redis.Options{Addr: address, ContextTimeoutEnabled: true, DisableIndentity: true}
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
	} else if !inBubble() {
		options.ReadTimeout = time.Minute
	}
	return &Memory{redis.NewClient(options), s.Data}
}

// inBubble reports whether the caller is in a testing/synctest bubble, whose clock has no monotonic
// reading.
func inBubble() bool {
	now := time.Now()
	return now == now.Round(0)
}

// address is never dialed. It is numeric because go-redis would resolve a host name, which is not
// allowed in a testing/synctest bubble.
const address = "127.0.0.1:6379"

// Close closes the client and stops the server.
func (m *Memory) Close() error {
	defer m.Server.Close()
	return m.Client.Close()
}
