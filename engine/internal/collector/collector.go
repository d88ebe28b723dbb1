// Package collector deletes what is finished and past its retention, for all topics and groups.
//
//	collector.go  when a pass runs, and its lease
//	protect.go    removes the TTLs that Pulse and earlier releases give to unfinished work
//	events.go     deletes events, and warns of those that must stay
//	history.go    deletes deliveries with their attempts
//
// Any open engine can run a pass. It decides by stored documents alone, so its own options only set
// how often it asks for one. The lease keeps engines from repeating each other's work. Safety does
// not depend on it, since each deletion has a fence of its own: see package lifecycle.
package collector

import (
	"cmp"
	"errors"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

const (
	// page is how many documents one round of commands covers.
	page = 1000
	// minPass is how long a pass may last although its engine is closing, so that short-lived
	// processes collect too.
	minPass = time.Second
)

// Collector runs the passes of one process. Times are monotonic.
type Collector struct {
	*process.Process

	next    time.Duration
	running bool
	asked   *time.Duration              // when RunSoon was called, until a later pass has run
	ttl     time.Duration               // the shortest that publishers have lately written, or zero
	warned  map[[2]string]time.Duration // by topic and group
}

// New returns the collector of a process.
func New(p *process.Process) *Collector {
	return &Collector{Process: p, warned: map[[2]string]time.Duration{}}
}

// RunSoon asks for a pass that begins after now, because a group has stored other options or met a
// short TTL.
func (c *Collector) RunSoon() {
	c.next = 0
	c.asked = new(c.Now())
}

// Poll starts a pass in a task of its own, if one may be due.
func (c *Collector) Poll() {
	if c.running || c.Now() < c.next {
		return
	}
	c.running = true
	c.Go("collector", func() {
		_ = c.Supervise(c.runIfDue)
		c.running = false
	})
}

func (c *Collector) interval() time.Duration {
	interval := protocol.CollectInterval
	for _, kept := range []time.Duration{c.EventRetention, c.HistoryRetention, c.ttl} {
		if kept > 0 {
			interval = min(interval, kept/protocol.PassesPerRetention)
		}
	}
	return interval
}

// runIfDue runs a pass, unless another engine is running one or has lately completed one.
func (c *Collector) runIfDue() error {
	began, within, asked := c.Now(), c.interval(), c.asked
	c.next = began + min(within, c.LockTimeout) // after an error, or while the lease is taken
	if asked != nil {
		within = min(within, began-*asked)
	}
	token := c.Host.NewID()
	reply, err := c.Run(c.Context, c.Commands.AcquireCollector(token, within))
	if store.IsDuplicateKey(err) { // another engine has created the lease
		return nil
	}
	lease := lifecycle.DecodeCollectorLease(reply.Document)
	if lease.Token == token {
		p := &pass{Collector: c, lease: lease, now: lease.LockedAt, asOf: reply.Time, began: began, renewed: began}
		err = p.runAndRelease()
	}
	if err == nil && (lease.Token == token || lease.Token == "") && c.asked == asked {
		c.asked = nil
		c.next = began + c.interval()
	}
	return err
}

// pass is one pass under the lease.
type pass struct {
	*Collector
	lease lifecycle.CollectorLease
	// now is the database's clock when the lease was granted. A majority has that write, so every
	// query of the pass sees all that was written before then.
	now            bson.DateTime
	asOf           bson.Timestamp
	began, renewed time.Duration
}

// errStopped ends a pass whose engine is closing, or whose lease another engine has taken.
var errStopped = errors.New("the collector's pass has stopped")

func (p *pass) runAndRelease() error {
	err := p.collect()
	switch {
	case err == nil:
		p.lease.PassedAt = p.now
	case errors.Is(err, errStopped):
		err = nil
	}
	_, releaseErr := p.Run(p.Context, p.Commands.ReleaseCollector(p.lease))
	return errors.Join(err, releaseErr)
}

func (p *pass) collect() error {
	reply, err := p.send(p.Commands.AllGroups())
	if err != nil {
		return err
	}
	groups, _ := lifecycle.DecodeGroups(reply.Documents)
	if err := p.protect(groups); err != nil {
		return err
	}
	for _, s := range groups { // first, since an event with a Key waits for its history
		if err := p.deleteHistory(s); err != nil {
			return err
		}
	}
	if err := p.deleteEvents(); err != nil {
		return err
	}
	return p.warnOfTopicsWithoutGroup(reply.Documents)
}

// send runs a command under the lease. A query sees all that the earlier commands saw.
func (p *pass) send(command store.Command) (store.Reply, error) {
	if p.Closing && p.Now()-p.began >= minPass {
		return store.Reply{}, errStopped
	}
	if now := p.Now(); now-p.renewed > p.LockTimeout/3 {
		reply, err := p.Run(p.Context, p.Commands.RenewCollector(p.lease.Token))
		if err != nil || reply.Matched == 0 {
			return store.Reply{}, cmp.Or(err, errStopped)
		}
		p.renewed = now
	}
	if !command.Kind.Writes() {
		command.After = p.asOf
	}
	reply, err := p.Run(p.Context, command)
	if reply.Time.After(p.asOf) {
		p.asOf = reply.Time
	}
	return reply, err
}
