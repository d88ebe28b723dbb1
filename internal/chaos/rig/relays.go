package rig

// The private servers beside MongoDB. Each process reaches them through relays of its own.

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/chaos/stores"
)

// Store is a kind of server, with the variables in which the programs get its connection string.
type Store struct {
	stores.Kind
	Variables []string
}

func (r *Rig) startServers() error {
	for _, store := range r.options.Stores {
		server, err := store.Start(r.Context, r.Clock, r.Skips())
		if err != nil {
			return fmt.Errorf("%w: %w", ErrDatabase, err)
		}
		r.Servers = append(r.Servers, server)
	}
	return nil
}

func (r *Rig) closeServers() (err error) {
	for _, server := range r.Servers {
		err = errors.Join(err, server.Close())
	}
	return err
}

// openRelays adds their connection strings to the process's environment.
func (p *Process) openRelays() error {
	r := p.rig
	for i, server := range r.Servers {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		p.relays = append(p.relays, r.Clock.Watch(listener))
		for _, variable := range r.options.Stores[i].Variables {
			p.Cmd.Env = append(p.Cmd.Env, variable+"="+server.URL(listener.Addr().String()))
		}
	}
	return nil
}

func (p *Process) closeRelays() {
	for _, listener := range p.relays {
		_ = listener.Close()
	}
}

func (p *Process) hasRelayAt(portSuffix string) bool {
	return slices.ContainsFunc(p.relays, func(l net.Listener) bool { return strings.HasSuffix(l.Addr().String(), portSuffix) })
}

// acceptRelayed serves the i-th relay until its listener is closed.
func (p *Process) acceptRelayed(i int) {
	r := p.rig
	handle := func(request *stores.Request) bool {
		if err := p.escapeError(); err != nil || p.IsDead() {
			r.Fail(err)
			return false
		}
		p.sentCommand.Store(true)
		return p.Observer.Request(r.options.Stores[i].Name(), request)
	}
	for {
		client, err := p.relays[i].Accept()
		if err != nil {
			return
		}
		k := &proxyConn{Process: p, client: client} // faults close it as they do those to MongoDB
		if !p.register(k) {
			_ = client.Close()
			continue
		}
		go func() { // it may wait for a lock until its server ends
			defer p.unregister(k)
			if err := r.Servers[i].Relay(client, handle); err != nil {
				r.Fail(fmt.Errorf("%w: %s: %w", ErrWorker, p.Name, err))
			}
		}()
	}
}

// storeAt returns the store whose default port that is, or nil.
func (r *Rig) storeAt(port uint16) *Store {
	i := slices.IndexFunc(r.options.Stores, func(s Store) bool { return s.Port() == port })
	if i < 0 {
		return nil
	}
	return &r.options.Stores[i]
}
