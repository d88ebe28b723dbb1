package swarm

// What is published, and what the handlers do with each event.

import (
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// keyedMessage is a message whose Key a later publication may use again.
type keyedMessage struct {
	scenarios.Message
	topic string
}

func (d *draw) drawTraffic() {
	publishers := make([]scenarios.Process, oneOf(d, 1, 1, 2))
	for i := range publishers {
		o := engine.Options{ConsumerGroup: "publishers"}
		vary(d, "ExpireUnfinished", &o.ExpireUnfinished, false, true)
		publishers[i] = scenarios.Process{Name: fmt.Sprint("publisher-", i+1), Options: d.processOptions(o)}
	}
	d.each(oneOf(d, 2, 4, 4, 8), "publication", func(int) {
		p := &publishers[d.random.IntN(len(publishers))]
		p.Steps = append(p.Steps, d.publication())
	})
	for _, p := range publishers {
		d.addVisitor(p)
	}
}

func (d *draw) publication() scenarios.Step {
	s := scenarios.Step{At: d.moment(), Do: oneOf(d, scenarios.Publish, scenarios.PublishAll), Topic: oneOf(d, d.topics...)}
	for range oneOf(d, 1, 1, 2, 3, 5) {
		s.Messages = append(s.Messages, d.message(s.Topic))
	}
	if d.has("a backlog") {
		s.Do = scenarios.PublishAll
		s.Messages = append(s.Messages, d.backlog())
	}
	d.drawTransaction(&s)
	return s
}

func (d *draw) drawTransaction(s *scenarios.Step) {
	vary(d, "transactions", &s.Transaction, time.Millisecond, time.Second, 7*time.Second)
	if s.Transaction > 0 {
		s.Aborts = d.random.IntN(4) == 0
	}
}

func (d *draw) message(topic string) scenarios.Message {
	d.numbers++
	m := scenarios.Message{Number: d.numbers, Does: d.calls()}
	m.Options.OrderingKey = oneOf(d, "", "ada", "ada", "bob", "eve") // all topics share them
	vary(d, "Headers", &m.Options.Headers, map[string]string{"tenant": "acme"})
	vary(d, "Delay", &m.Options.Delay, 0, 50*time.Millisecond, 3*d.unit, 25*d.unit)
	if len(d.keyed) > 0 && d.has("a reused Key") {
		earlier := oneOf(d, d.keyed...)
		if d.random.IntN(2) == 0 {
			return earlier.Message
		}
		m.Options.Key = earlier.Options.Key
	} else if d.has("Key") || (len(d.keyed) == 0 && d.isOn("a reused Key")) {
		m.Options.Key = fmt.Sprint("key-", m.Number)
		d.keyed = append(d.keyed, keyedMessage{m, topic})
	}
	return m
}

// backlog returns many events that are alike. A few backlogs fill a page of its real size.
func (d *draw) backlog() scenarios.Message {
	m := scenarios.Message{Number: d.numbers + 1, Times: oneOf(d, 5, 6, 8, 10, 12, 20)}
	if d.numbers < 50 && d.workload.Sizes == nil && d.random.IntN(12) == 0 {
		m.Times = oneOf(d, 35, 35, 110, 110, 220)
	}
	d.numbers += m.Times
	m.Options.OrderingKey = oneOf(d, "ada", "zoe")
	m.Lanes = oneOf(d, 1, 3, m.Times)
	vary(d, "Delay", &m.Options.Delay, 0, 3*d.unit, 25*d.unit)
	vary(d, "a waiting backlog", &m.Options.Delay, 60*d.unit) // through which each scan has to page
	vary(d, "Key", &m.Options.Key, fmt.Sprint("keys-", m.Number))
	if d.random.IntN(3) == 0 {
		m.Does = []scenarios.Call{{Ends: d.result(), Wait: d.unit}}
	}
	return m
}

// calls draws what a handler does with an event, from its first call on.
func (d *draw) calls() (all []scenarios.Call) {
	for range oneOf(d, 0, 1, 1, 1, 2, 3) {
		c := scenarios.Call{Takes: oneOf(d, 0, 0, 0, 10*time.Millisecond, d.unit, 2*d.unit), Ends: d.result()}
		vary(d, "long handlers", &c.Takes, c.Takes, d.lease/2, d.lease+3*d.unit, 20*d.unit)
		vary(d, "stubborn handlers", &c.Stubborn, true)
		vary(d, "handlers that publish", &c.Publishes, "", oneOf(d, d.topics...))
		vary(d, "lasting failures", &c.Times, 0, 3, 4, 7)
		if c.Takes == 0 && d.numbers < 4 && d.has("failures beyond the default retries") {
			c.Times = 28
		}
		if d.unit == longestUnit && d.has("hanging handlers") { // beyond the default Timeout
			c = scenarios.Call{Takes: 31 * time.Minute, Times: oneOf(d, 1, 3, 4)}
		}
		if c.Ends == scenarios.RetryAfter || c.Ends == scenarios.Snooze {
			c.Wait = oneOf(d, 0, time.Second, 2*d.unit, 25*d.unit)
		}
		all = append(all, c)
		if c.Ends == scenarios.Succeeds && c.Takes < d.lease { // a longer call may time out
			break
		}
	}
	return all
}

func (d *draw) result() scenarios.Result {
	result := oneOf(d, scenarios.Succeeds, scenarios.Fails)
	if special := oneOf(d, scenarios.Permanent, scenarios.RetryAfter, scenarios.Snooze); d.has(string(special)) {
		return special
	}
	if result == scenarios.Fails {
		vary(d, "odd failures", &result, scenarios.Misleads, scenarios.Panics, scenarios.Exits)
	}
	return result
}

// job returns a periodic job with a handful of ticks.
func (d *draw) job() scenarios.Job {
	j := scenarios.Job{Topic: oneOf(d, d.topics...), Every: oneOf[time.Duration](d, 3, 6) * d.unit, Until: busy * d.unit}
	j.Options = engine.ScheduleOptions{Every: j.Every, Name: oneOf(d, "", "report"), OrderingKey: oneOf(d, "", "ada")}
	if j.Every%time.Minute == 0 && d.random.IntN(2) == 0 {
		j.Options.Every = 0
		j.Options.Cron = fmt.Sprintf("*/%d * * * *", j.Every/time.Minute)
	}
	vary(d, "a slow tick", &j.SlowFor, j.Every/2, j.Every*3/2, j.Every*5/2)
	if j.SlowFor > 0 {
		j.SlowTick = oneOf(d, 1, 2)
	}
	return j
}
