package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

const (
	// codeBadValue is the server's error for a hint that names no index.
	codeBadValue = 2
	// hintPause is how long a hint for a missing index is omitted.
	hintPause = 10 * time.Minute
)

// IndexKeeper notices lost indexes and restores them; see schema.Keeper.
type IndexKeeper interface {
	// Check reads the indexes of a collection now. Call it before a write that only a unique index
	// makes idempotent, if a dropped collection would explain the need for that write.
	Check(ctx context.Context, collection string) error
	// Suspect starts a check in the background, and Poll does so when one is due.
	Suspect()
	Poll()
	// Unprotected returns an error while the collection waits for the build of a unique index.
	Unprotected(collection string) error
	// Unavailable reports whether that index is missing or changed, and no build is awaited.
	Unavailable(collection string) bool
}

type noKeeper struct{}

func (noKeeper) Check(context.Context, string) error { return nil }
func (noKeeper) Suspect()                            {}
func (noKeeper) Poll()                               {}
func (noKeeper) Unprotected(string) error            { return nil }
func (noKeeper) Unavailable(string) bool             { return false }

// Run sends one command, and yields the turn meanwhile. If the hinted index was dropped, or has
// another name, it sends the command again without the hint. But a command that relies on a unique
// index fails until that is rebuilt, or its build is refused.
func (p *Process) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	if err := p.Indexes.Unprotected(command.Collection); err != nil && lifecycle.CanInsert(&command) {
		return store.Reply{}, fmt.Errorf("fencepost: %s is not sent: %w", command.Point, err)
	}
	if until, missing := p.missingIndexes[command.Hint]; missing && p.Now() < until {
		command.Hint = ""
	}
	reply, err := p.roundTrip(ctx, command)
	if command.Hint == "" || !store.HasCode(err, codeBadValue) || errors.Is(err, store.ErrUnknownOutcome) {
		return reply, err
	}
	if !p.RenamedIndexes[command.Hint] && !p.Indexes.Unavailable(command.Collection) {
		p.Indexes.Suspect()
		if command.Hint == lifecycle.IndexDelivery || command.Hint == lifecycle.IndexAttempts {
			return reply, err
		}
	}
	p.missingIndexes[command.Hint], command.Hint = p.Now()+hintPause, ""
	return p.roundTrip(ctx, command)
}

// ResumeHints is for when indexes have been restored.
func (p *Process) ResumeHints() { clear(p.missingIndexes) }

// FindOne returns the first document of a query, or nil.
func (p *Process) FindOne(ctx context.Context, query store.Command) (bson.D, error) {
	query.Limit = 1
	reply, err := p.Run(ctx, query)
	if err != nil || len(reply.Documents) == 0 {
		return nil, err
	}
	return reply.Documents[0], nil
}

// InTransaction reports whether commands with ctx join a transaction of the caller.
func (p *Process) InTransaction(ctx context.Context) bool {
	s, ok := p.Store.(store.Transactional)
	return ok && s.InTransaction(ctx)
}

// call is a command in flight. Commands are large and frequent, so calls are pooled.
type call struct {
	ctx     context.Context
	command store.Command
	reply   store.Reply
	err     error
	send    func()
}

func (p *Process) roundTrip(ctx context.Context, command store.Command) (store.Reply, error) {
	var c *call
	if last := len(p.spare) - 1; last >= 0 {
		c, p.spare = p.spare[last], p.spare[:last]
	} else {
		c = &call{}
		c.send = func() { c.reply, c.err = p.Store.Run(c.ctx, c.command) }
	}
	c.ctx, c.command = ctx, command
	if p.isBackground(ctx, &command) {
		c.command.Timeout = p.timeoutOf(command.Point)
		sent := p.Now()
		p.Host.GiveWay(c.send)
		p.adaptTimeout(command.Point, p.Now()-sent, c.err)
	} else {
		p.Host.GiveWay(c.send)
	}

	reply, err := c.reply, c.err
	p.observeClusterTime(reply.Time)
	*c = call{send: c.send}
	p.spare = append(p.spare, c)
	if err != nil {
		return reply, fmt.Errorf("fencepost: %s: %w", command.Point, err)
	}
	return reply, nil
}

// serverClock extrapolates the server's wall clock by the monotonic clock.
type serverClock struct {
	base       time.Time
	baseAt     time.Duration
	lastSecond uint32 // of cluster time, as last observed
}

// Hello asks the server about itself, and sets the clock of ServerNow.
func (p *Process) Hello(ctx context.Context) (bson.D, error) {
	sent := p.Now()
	reply, err := p.Run(ctx, store.Command{Point: protocol.Hello, Kind: store.Hello})
	if err != nil {
		return nil, err
	}
	p.clock = serverClock{base: p.Host.Now(), baseAt: sent}
	if now, ok := document.Get(reply.Document, "localTime").(bson.DateTime); ok {
		p.clock.base = now.Time()
	}
	return reply.Document, nil
}

// Observe records a reply that has just arrived in a clock of discovery.
func (p *Process) Observe(clock *discovery.Clock, reply store.Reply, sent time.Duration) {
	if p.Standalone {
		clock.ObserveStandalone(p.ServerNow(), sent, p.Now())
		return
	}
	clock.Observe(reply.Time, sent, p.Now())
}

// ServerNow estimates the server's clock, which decides when events expire. If a publisher used its
// own clock and that was behind, an event could expire before any group had seen it.
func (p *Process) ServerNow() time.Time { return p.clock.base.Add(p.Now() - p.clock.baseAt) }

// observeClusterTime corrects the estimate once a second. The monotonic clock can stop while the
// machine is suspended.
func (p *Process) observeClusterTime(at bson.Timestamp) {
	p.ClusterTime = cmp.Or(at, p.ClusterTime)
	if at.T <= p.clock.lastSecond {
		return
	}
	p.clock.lastSecond = at.T
	if behind := time.Unix(int64(at.T), 0).Sub(p.ServerNow()); behind > 0 {
		p.clock.base = p.clock.base.Add(behind)
	}
}
