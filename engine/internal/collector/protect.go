package collector

import (
	"cmp"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// ttlMemory is for how long a TTL that was met makes passes frequent enough to remove the next.
const ttlMemory = 24 * time.Hour

// Protect asks for a pass if a TTL could delete one of the events before the next has run.
func (c *Collector) Protect(events []lifecycle.Event) {
	soon := bson.NewDateTimeFromTime(c.ServerNow().Add(2 * c.interval()))
	if slices.ContainsFunc(events, func(event lifecycle.Event) bool { return event.HasTTL && event.MayGoBy(soon) }) {
		c.RunSoon()
	}
}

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
	p.ttl = 0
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

// noteExpired notes the TTL that the topic's publishers write, which is zero if this pass has met
// none. It records a gap if neither a collector nor the group has run for longer than that.
func (p *pass) noteExpired(s lifecycle.Subscription, ttl int64) error {
	if ttl > 0 {
		s.Expiry = lifecycle.Expiry{SeenAt: p.now, After: ttl}
		if _, err := p.send(p.Commands.RecordExpiry(s)); err != nil {
			return err
		}
	}
	if known := time.Duration(s.Expiry.After) * time.Millisecond; lifecycle.After(s.Expiry.SeenAt, ttlMemory) > p.now {
		p.ttl = min(known, cmp.Or(p.ttl, known))
	}
	gap, exists := s.ExpiredUnseen(p.lease.PassedAt, p.now)
	if !exists {
		return nil
	}
	_, err := p.send(p.Commands.RecordGap(s, gap))
	return err
}
