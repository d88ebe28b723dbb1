package simtest

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/text/notes"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	store "github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// stores are the servers of a world, other than MongoDB. It implements backend.World.
type stores struct {
	world     *World
	kernel    *simos.Kernel
	seed      uint64
	relays    []*world.Relay
	failovers []faults.Kind
	addresses []string
	listed    []state.Store
	hosts     []*store.Host
	configs   []store.Config
	// isSeeded is the result of IsSeeded.
	isSeeded bool
	// attaching, if set, sees each store first, and returns what to attach in its place.
	attaching func(server store.Store, address string) store.Store
}

// Stores is where packages such as simredis attach. Tests do not call it.
func (w *World) Stores() store.World {
	if w.stores.kernel == nil {
		w.refuse(errors.New("simredis, simpostgres and simmysql need the deterministic runtime. " + notSimulated()))
	}
	return &w.stores
}

// populate calls the test's build function. If a store has failed, it swallows the resulting panic,
// so that the cause is reported.
func (w *World) populate(build func(*World)) {
	defer func() {
		if w.misuse != nil {
			_ = recover()
		}
	}()
	w.stores.kernel.Services().Run(func() { build(w) })
}

// refuse ends the test's build function with an error that is no finding.
func (w *World) refuse(err error) {
	w.stores.Fail(err)
	panic(err)
}

func (s *stores) Attach(server store.Store, config store.Config) func() net.Conn {
	s.configs = append(s.configs, config)
	if s.addresses = append(s.addresses, config.Address); s.attaching != nil {
		server = s.attaching(server, config.Address)
	}
	relay := s.world.core.Relay(server, config.Failover, s.Fail)
	relay.KeepDeadSessions = config.KeepDeadSessions
	if s.relays = append(s.relays, relay); config.Search {
		s.failovers = append(s.failovers, config.Failover)
	}
	var endpoint *simos.Endpoint
	dial := func() net.Conn { return relay.Dial(cmp.Or(simos.Current(), s.kernel.Services()), endpoint) }
	endpoint, err := s.kernel.Bind(config.Address, dial)
	if err != nil {
		s.world.refuse(err)
	}
	return dial
}

func (s *stores) Fail(err error) {
	s.world.misuse = cmp.Or(s.world.misuse, fmt.Errorf("%w: %w", ErrInvalid, err))
	s.world.core.End("cannot be simulated")
}

func (s *stores) NotSimulated(key, text string) {
	if !slices.Contains(s.world.limits, notes.Note{Key: key, Text: text}) {
		s.kernel.NotSimulated(key, text)
	}
}

func (s *stores) Refusals() (texts []string) {
	for _, refusal := range slices.Concat(s.world.refusals, s.ownRefusals()) {
		texts = append(texts, refusal.Text)
	}
	return texts
}

// ownRefusals leaves out those of the kernel.
func (s *stores) ownRefusals() (all []notes.Note) {
	for _, config := range s.configs {
		if config.Refuser == nil {
			continue
		}
		for _, text := range config.Refuser.Refusals() {
			all = append(all, notes.Of(text))
		}
	}
	return all
}

// servers names the real servers.
func (s *stores) servers() (names []notes.Note) {
	for _, config := range s.configs {
		if config.Server != "" {
			names = append(names, notes.Of(config.Server))
		}
	}
	return names
}

func (s *stores) IsSeeded() bool { return s.isSeeded }

// sessionKeepers returns the kinds of the stores that keep dead sessions.
func (s *stores) sessionKeepers() (kinds []faultspec.Backend) {
	for _, relay := range s.relays {
		if relay.KeepDeadSessions && relay.Kind() != "" {
			kinds = append(kinds, faultspec.Backend(relay.Kind()))
		}
	}
	return kinds
}

func (s *stores) Servers(failover faults.Kind) int {
	return len(slices.DeleteFunc(slices.Clone(s.failovers), func(kind faults.Kind) bool { return kind != failover }))
}

func (s *stores) Lists(server state.Store) (earlier []string) {
	for _, other := range s.listed {
		earlier = append(earlier, other.Name)
	}
	s.listed = append(s.listed, server)
	return earlier
}

func (s *stores) AddHost(host *store.Host) { s.hosts = append(s.hosts, host) }
func (s *stores) Hosts() []*store.Host     { return s.hosts }
func (s *stores) Go(run func())            { s.kernel.Go(run) }

func (s *stores) all() []state.Store {
	return slices.Concat([]state.Store{{Name: "MongoDB", List: s.world.plugin.Records}}, s.listed)
}

func (s *stores) Seed() uint64           { return s.seed }
func (s *stores) Faults() []faults.Fault { return s.world.faults }

func (s *stores) each(do func(*world.Relay)) {
	for _, relay := range s.relays {
		do(relay)
	}
}

// optedIn reports whether the world has asked the search for a fault that is opt-in.
func (o *observations) optedIn(kind faults.Kind) bool {
	wanted := o.optIns.Load()
	return wanted != nil && slices.Contains(*wanted, kind)
}
