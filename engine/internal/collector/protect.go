package collector

import (
	"cmp"
	"slices"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// protect removes the TTLs of events and failures wherever the engine has a group, whether or not
// that has a replica. It leaves alone what only Pulse consumes.
func (p *pass) protect(all []lifecycle.Subscription) error {
	groups := slices.DeleteFunc(slices.Clone(all), func(s lifecycle.Subscription) bool { return !s.HasEngine() })
	if len(groups) == 0 {
		return nil
	}
	ttls, err := p.protectEvents(lifecycle.Map(groups, func(s lifecycle.Subscription) string { return s.Topic }))
	if err != nil {
		return err
	}
	for _, s := range groups {
		if err := p.protectFailures(s); err != nil {
			return err
		}
		if err := p.noteExpired(s, ttls[s.Topic]); err != nil {
			return err
		}
	}
	return nil
}

// protectEvents returns the shortest TTL that it has met in each topic, in milliseconds.
func (p *pass) protectEvents(topics []string) (map[string]int64, error) {
	ttls := map[string]int64{}
	limit := p.Sizes.Of(sizes.ProtectPage, page)
	for {
		reply, err := p.send(p.Commands.ExpiringEvents(topics, limit))
		events := lifecycle.DecodeEvents(reply.Documents)
		if len(events) == 0 {
			return ttls, err
		}
		for _, event := range events {
			ttl := max(1, int64(event.KeptUntil-event.Published()))
			ttls[event.Topic] = min(ttl, cmp.Or(ttls[event.Topic], ttl))
		}
		reply, err = p.send(p.Commands.KeepEvents(protocol.EventKeep, lifecycle.EventIDs(events), 0))
		if err != nil || reply.Matched == 0 || len(events) < limit {
			return ttls, err
		}
		p.Sizes.CrossedIf(sizes.ProtectPage, true)
	}
}

func (p *pass) protectFailures(s lifecycle.Subscription) error {
	commands, limit := p.Commands.OfGroup(s.Group), p.Sizes.Of(sizes.ProtectPage, page)
	for {
		reply, err := p.send(commands.ExpiringFailures(s.Topic, limit))
		failed := lifecycle.DecodeDeliveries(reply.Documents)
		if len(failed) == 0 {
			return err
		}
		if _, err := p.send(commands.KeepFailedAttempts(failed)); err != nil {
			return err
		}
		reply, err = p.send(commands.KeepFailures(failed))
		if err != nil || reply.Matched == 0 || len(failed) < limit {
			return err
		}
		p.Sizes.CrossedIf(sizes.ProtectPage, true)
	}
}

// noteExpired records a gap if the topic's publishers write a TTL, and neither a collector nor the
// group has run for longer than that. ttl is zero if this pass has met none.
func (p *pass) noteExpired(s lifecycle.Subscription, ttl int64) error {
	if ttl > 0 {
		s.Expiry = lifecycle.Expiry{SeenAt: p.now, After: ttl}
		if _, err := p.send(p.Commands.RecordExpiry(s)); err != nil {
			return err
		}
	}
	gap, exists := s.ExpiredUnseen(p.lease.PassedAt, p.now)
	if !exists {
		return nil
	}
	_, err := p.send(p.Commands.RecordGap(s, gap))
	return err
}
