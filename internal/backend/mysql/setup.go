package mysql

// The schema and the setup run outside any world, but in lockstep: the times and the random values
// that they store must be the same in every process that replays a plan.

import (
	"context"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"net"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/internal/backend/lockstep"
	"github.com/fencepost-sim/fencepost/internal/backend/mysql/wire"
)

// randomFor gives each server of a world its own values.
func randomFor(seed uint64, address string, generation int) *rand.Rand {
	return rand.New(rand.NewPCG(seed, uint64(generation)<<32|uint64(crc32.ChecksumIEEE([]byte(address)))))
}

// gateway serves real clients.
type gateway struct {
	mutex  sync.Mutex
	server *server
	random *rand.Rand
	opened uint32
}

func (s *server) setUp(config Config) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	g := &gateway{server: s, random: randomFor(0, config.Address, 0)}
	s.begin(lockstep.Epoch, g.random)
	if err := s.exec("create database " + quote(config.Database)); err != nil {
		return fmt.Errorf("Options.Database: %w", err)
	}
	if err := s.exec("create user root@'%'; grant all on *.* to root@'%'"); err != nil {
		return err
	}
	if err := s.holdPurge(); err != nil {
		return err
	}
	if err := g.apply(ctx, config); err != nil {
		return fmt.Errorf("Options.Schema: %w", err)
	}
	if config.Setup == nil {
		return nil
	}
	address, stop, err := lockstep.Listen(func(client net.Conn) { g.serve(ctx, client) })
	if err != nil {
		return err
	}
	err = config.Setup(ctx, address)
	cancel()
	stop()
	if err != nil && s.failure == nil {
		return fmt.Errorf("Options.Setup: %w", err)
	}
	return s.failure
}

func (g *gateway) apply(ctx context.Context, config Config) error {
	if strings.TrimSpace(config.Schema) == "" {
		return nil
	}
	id, _ := g.greet()
	c, _ := g.connect(id, wire.NewLogin(config.Database))
	defer c.close()
	results, err := wire.ParseResults(g.exchange(ctx, c, wire.Command(wire.Query, withoutDelimiters(config.Schema))))
	if err != nil && g.server.failure == nil {
		return fmt.Errorf("statement %d: %w", 1+len(results), err)
	}
	return g.server.failure
}

func (g *gateway) greet() (id uint32, greeting []byte) {
	g.mutex.Lock()
	defer g.mutex.Unlock()
	id = firstClientID + g.opened
	g.opened++
	return id, g.server.greeting.Packet(id)
}

func (g *gateway) connect(id uint32, login wire.Login) (*conn, []byte) {
	g.mutex.Lock()
	defer g.mutex.Unlock()
	c, answer, _ := g.server.connect(id, login) // the answer has the error
	c.seed(g.random.Uint64())
	return c, answer
}

// createsRemoteRoot matches a script for a server that lacks root@'%'. Ours has that account, as
// the official images do, whose dumps name it as the definer of each view, trigger and routine.
var createsRemoteRoot = regexp.MustCompile("(?i)create\\s+user\\s+['\"`]?root['\"`]?@['\"`]%")

// exchange lets time pass only while a request waits.
func (g *gateway) exchange(ctx context.Context, c *conn, request []byte) []byte {
	const tick = 10 * time.Millisecond
	g.mutex.Lock()
	defer g.mutex.Unlock()
	if body, _ := wire.Cut(request); len(body) > 0 && (body[0] == wire.Query || body[0] == wire.Prepare) {
		e := effectsOf(string(body[1:]))
		g.server.changes.add(e)
		g.server.yieldZones(e)
		if createsRemoteRoot.Match(body[1:]) {
			_ = g.server.exec("drop user if exists root@'%'") // or else the request reports that it exists
		}
	}
	c.turn(request)
	for c.isBlocked() && ctx.Err() == nil && g.server.failure == nil {
		g.mutex.Unlock()
		time.Sleep(tick)
		g.mutex.Lock()
		g.server.runUntil(time.Unix(0, g.server.shared.wall).Add(tick))
	}
	return c.takeOutput()
}

func (g *gateway) hasEnded(c *conn) bool {
	g.mutex.Lock()
	defer g.mutex.Unlock()
	return c.wait != idle
}

// serve ignores errors of writes, since the next read fails too.
func (g *gateway) serve(ctx context.Context, client net.Conn) {
	id, greeting := g.greet()
	_, _ = client.Write(greeting)
	first, _ := wire.ReadPacket(client)
	body, _ := wire.Cut(first)
	login, valid := wire.ParseLogin(body)
	if !valid {
		return
	}
	c, answer := g.connect(id, login)
	for {
		_, _ = client.Write(answer)
		if g.hasEnded(c) {
			break
		}
		request, err := wire.ReadPacket(client)
		if err != nil {
			break
		}
		answer = g.exchange(ctx, c, request)
	}
	g.mutex.Lock()
	defer g.mutex.Unlock()
	c.close()
}
