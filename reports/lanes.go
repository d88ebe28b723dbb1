package reports

import (
	"fmt"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
	"github.com/fencepost-sim/fencepost/properties"
)

// lanes draws the engine's leases, handlers and side effects into the lanes of a page.
type lanes struct {
	*page.Lanes
	names *names
}

func drawEngine(j *journal.Journal, names *names) func(*page.Lanes) {
	return func(l *page.Lanes) { properties.Fold(j, (&lanes{l, names}).observe) }
}

// group keeps the bars of an attempt in one row.
func group(delivery string, number int64) string { return fmt.Sprint(delivery, " ", number) }

func (l *lanes) observe(s *properties.State, event *journal.Event) {
	l.Next(event)
	if s.Attempt != nil {
		l.attempt(s, event)
	}
	if s.Subscription != nil {
		l.order(s, event)
	}
	switch event.Kind {
	case journal.HandlerStarted:
		a := event.Data.(*journal.Attempt)
		l.Begin(fmt.Sprint("handler ", event.Task), &page.Bar{Kind: "handler", Group: group(a.Delivery, a.Number)}, event)
	case journal.HandlerEnded:
		ends := "success"
		if event.Data.(*journal.Attempt).Error != "" {
			ends = "error"
		}
		l.Finish(fmt.Sprint("handler ", event.Task), event, ends)
	case journal.EffectPerformed:
		effect := event.Data.(*journal.Effect)
		l.Mark(&page.Bar{Kind: "effect", Group: group(effect.Delivery, effect.Number)}, event)
	default:
		l.Draw(event)
	}
}

// attempt tracks the lease of an attempt.
func (l *lanes) attempt(s *properties.State, event *journal.Event) {
	now, before := s.Attempt.After, s.Attempt.Before
	key := "attempt " + now.ID
	held := l.Open[key]
	if held != nil && held.Token == now.Token && now.Status == "pending" {
		if now.LockedUntil != held.Until {
			held.Until = now.LockedUntil
			l.Mark(&page.Bar{
				Kind: "beat", Title: "renews its lease until " + journal.Clock(held.Until), Group: group(now.DeliveryID, now.Number),
			}, event)
		}
		return
	}
	if held != nil {
		ends := "released"
		if now.Status != "pending" {
			ends = now.Status
		}
		l.Finish(key, event, ends)
	}
	if now.Status != "pending" || now.Token == "" || before != nil && before.Token == now.Token {
		return
	}
	token := l.names.short[now.Token]
	l.Begin(key, &page.Bar{
		Kind: "lease", Label: token, Token: now.Token, Until: now.LockedUntil, Group: group(now.DeliveryID, now.Number),
		Title: fmt.Sprintf("leases %s with fencing token %s", l.names.short[now.ID], token),
	}, event)
}

// order tracks a topic's ordering lease, which a worker needs to take the next event.
func (l *lanes) order(s *properties.State, event *journal.Event) {
	now := s.Subscription.After
	key := "order " + now.ID
	held := l.Open[key]
	switch lease := now.Order; {
	case held != nil && held.Token == lease.Token:
		held.Until = lease.Until
		return
	case held != nil:
		l.Finish(key, event, "released")
		fallthrough
	default:
		if lease.Token != "" {
			l.Begin(key, &page.Bar{
				Kind: "order", Token: lease.Token, Until: lease.Until,
				Title: fmt.Sprintf("holds the ordering lease of topic %s, with token %s", now.Topic, l.names.short[lease.Token]),
			}, event)
		}
	}
}
