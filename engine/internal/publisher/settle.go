package publisher

// An event with a key is stored marked, in case its publisher dies: see publishBatch. Discovery
// cannot tell when a marked event became visible, so in a backlog it would restamp each. The
// publisher can tell, and removes the mark a little later, for many events with one command.

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// maxUnsettled bounds the events that wait for Settle, and its command. Discovery unmarks the rest.
const maxUnsettled = 50_000

// settleLater notes keyed events that this process has stored, and that were visible in time.
func (p *Publisher) settleLater(ids []string, visible bson.Timestamp) {
	if len(ids) > 0 && !visible.IsZero() && len(p.timely)+len(ids) <= maxUnsettled {
		if len(p.timely) == 0 {
			p.timelySince = p.Now()
		}
		p.timely = append(p.timely, ids...)
		p.timelyUntil = visible
	}
}

// Settle unmarks the noted events in the background. If that fails, discovery does it. A group that
// keeps up has done it within a second, and a race for the same events would make it scan again.
func (p *Publisher) Settle() {
	if len(p.timely) == 0 || p.isSettling || (p.Now()-p.timelySince < time.Second && !p.Closing) {
		return
	}
	command := p.Commands.UnmarkTimely(p.timely, p.timelyUntil)
	p.timely = nil
	p.isSettling = true
	p.Go("settle", func() {
		_ = p.Supervise(func() error {
			_, err := p.Run(p.Context, command)
			return err
		})
		p.isSettling = false
	})
}
