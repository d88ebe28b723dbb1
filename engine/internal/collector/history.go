package collector

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// deleteHistory pages through the deliveries of a subscription that are past their retention. It
// gives up once a whole page of them has to stay.
func (p *pass) deleteHistory(s lifecycle.Subscription) error {
	kept, ends := s.HistoryRetention()
	if !ends {
		return nil
	}
	commands, limit := p.Commands.OfGroup(s.Group), p.Sizes.Of(sizes.ExpiryPage, page)
	var staying []string
	for {
		reply, err := p.send(commands.PastRetention(s, lifecycle.After(p.now, -kept), staying, limit))
		if len(reply.Documents) == 0 {
			return err
		}
		stay, err := p.deleteDeliveries(s, lifecycle.DecodeDeliveries(reply.Documents))
		staying = append(staying, stay...)
		if err != nil || len(reply.Documents) < limit || len(staying) >= page {
			return err
		}
		p.Sizes.CrossedIf(sizes.ExpiryPage, true)
	}
}

// deleteDeliveries returns the IDs of those that have to stay. A failure that an earlier release
// has stored without an expiry gets the expiry Never, so that no later pass reads it.
func (p *pass) deleteDeliveries(s lifecycle.Subscription, old []lifecycle.Delivery) (staying []string, err error) {
	reply, err := p.send(p.Commands.EventsOfFinished(old))
	if err != nil {
		return nil, err
	}
	events, now := lifecycle.DecodeJoined(reply.Documents).Events, p.now
	if !p.asOf.IsZero() { // the fast path's deadline is by the clock, and the audit's by cluster time
		now = min(now, bson.DateTime(p.asOf.T)*1000)
	}
	var failed, over []lifecycle.Delivery
	for _, d := range old {
		switch {
		case d.Failed() && !s.Replica.ExpireUnfinished:
			failed = append(failed, d)
		case s.MayForget(d, events[d.EventID], now):
			over = append(over, d)
		default:
			staying = append(staying, d.ID)
		}
	}
	var writes []store.Command
	if len(failed) > 0 {
		writes = append(writes, p.Commands.KeepFailures(failed))
	}
	for _, alike := range lifecycle.GroupBy(over, func(d lifecycle.Delivery) int64 { return d.RetriedAfter }) {
		writes = append(writes, p.Commands.DeleteAttempts(alike), p.Commands.DeleteDeliveries(alike))
	}
	for _, write := range writes {
		if _, err := p.send(write); err != nil {
			return nil, err
		}
	}
	return staying, nil
}
