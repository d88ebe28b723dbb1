package pgsim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
)

// Fault is a fault injected into one request.
type Fault uint8

// The faults. The caller cannot tell them apart: both lose the connection and its open transaction.
const (
	NoFault     Fault = iota
	LoseRequest       // the server never saw it
	LoseReply         // the server executed it
)

// PointCommit is the injection point of COMMIT. The other points are "begin" and statement names.
const PointCommit = "commit"

// Client is a connection pool that implements pgport.DB on a Server.
type Client struct {
	server  *Server
	host    host.Host
	now     func() time.Time
	changed host.Signal
	open    []*Tx

	// Connections is the size of the pool; zero means no limit.
	Connections int
	// Strike, if set, returns the fault to inject into a request.
	Strike func(point string) Fault
}

var _ pgport.DB = (*Client)(nil)

// NewClient returns a connection pool. Waits for a transaction or a connection block on the host.
// All clients of a server must share one host, which serializes the server's steps, or use hosts of
// one simulated world.
func NewClient(server *Server, h host.Host, now func() time.Time) *Client {
	c := &Client{server: server, host: h, now: now, changed: h.NewSignal()}
	server.clients = append(server.clients, c)
	return c
}

// Disconnect models the death of the pool's process: the server rolls back its open transactions,
// which unblocks other clients that waited for them.
func (c *Client) Disconnect() {
	for len(c.open) > 0 {
		c.open[0].Drop()
	}
	c.server.clients = slices.DeleteFunc(c.server.clients, func(other *Client) bool { return other == c })
}

func (c *Client) injectFault(point string) Fault {
	if c.Strike == nil {
		return NoFault
	}
	return c.Strike(point)
}

// Begin implements pgport.DB.
func (c *Client) Begin(ctx context.Context, isolation pgport.Isolation) (pgport.Tx, error) {
	tx, err := c.Open(ctx, isolation)
	if err != nil {
		return nil, err
	}
	return tx, nil
}

// Open is like Begin, but returns a *Tx, which callers can inspect or drop.
func (c *Client) Open(ctx context.Context, isolation pgport.Isolation) (tx *Tx, err error) {
	c.host.Enter(func() {
		for c.Connections > 0 && len(c.open) >= c.Connections && ctx.Err() == nil {
			c.changed.Wait(ctx, -1)
		}
		switch {
		case ctx.Err() != nil:
			err = context.Cause(ctx)
		case c.injectFault("begin") != NoFault:
			err = connectionLost()
		default:
			tx = &Tx{client: c, transaction: c.server.begin(c.now(), isolation)}
			c.open = append(c.open, tx)
		}
	})
	return tx, err
}

func connectionLost() error {
	return fmt.Errorf("pgsim: connection lost: %w", pgport.ErrUnknownOutcome)
}

// Tx is one transaction on one connection.
type Tx struct {
	client      *Client
	transaction *transaction
	ended       bool
}

// Exec implements pgport.Tx.
func (t *Tx) Exec(ctx context.Context, statement *pgport.Statement, args ...any) (int64, error) {
	res, err := t.run(ctx, statement, args)
	return res.rows, err
}

// Text implements pgport.Tx.
func (t *Tx) Text(ctx context.Context, statement *pgport.Statement, args ...any) (string, error) {
	res, err := t.run(ctx, statement, args)
	return res.text, err
}

// run executes a statement, waiting for locks up to lock_timeout.
func (t *Tx) run(ctx context.Context, statement *pgport.Statement, args []any) (res result, err error) {
	c := t.client
	c.host.Enter(func() {
		if c.injectFault(statement.Name) != NoFault {
			t.Drop()
		}
		start := c.host.Monotonic()
		for {
			if t.ended || !slices.Contains(c.server.open, t.transaction) {
				t.Drop()
				err = connectionLost()
				return
			}
			res, err = c.server.exec(t.transaction, c.now(), statement, args)
			if err != nil || res.waitFor == 0 {
				return
			}
			remaining := time.Duration(-1)
			if timeout := t.transaction.lockTimeout; timeout > 0 {
				remaining = max(0, timeout-(c.host.Monotonic()-start))
			}
			if !c.changed.Wait(ctx, remaining) {
				if err = c.server.timeOut(t.transaction); ctx.Err() != nil {
					err = context.Cause(ctx)
				}
				return
			}
		}
	})
	return res, err
}

// close ends the transaction on the server and frees the connection.
func (t *Tx) close(commit bool) error {
	if t.ended {
		return nil
	}
	t.ended = true
	c := t.client
	err := c.server.end(t.transaction, commit)
	c.open = slices.DeleteFunc(c.open, func(other *Tx) bool { return other == t })
	c.server.wake()
	return err
}

// Drop models a lost connection: the server rolls back the transaction. The caller must hold the
// host's turn (see [host.Host]).
func (t *Tx) Drop() { _ = t.close(false) }

// Over reports whether the transaction has ended or lost its connection.
func (t *Tx) Over() bool { return t.ended }

// Claim is a row of the table.
type Claim struct {
	Event, Topic string
	At           time.Time
}

// Claims lists what the transaction has claimed so far.
func (t *Tx) Claims() (claims []Claim) {
	for _, r := range t.transaction.changes.inserted {
		claims = append(claims, Claim{r.event, r.topic, r.at})
	}
	return claims
}

// Commit implements pgport.Tx.
func (t *Tx) Commit(context.Context) (err error) {
	t.client.host.Enter(func() {
		gone := t.ended || !slices.Contains(t.client.server.open, t.transaction)
		fault := t.client.injectFault(PointCommit)
		err = t.close(fault != LoseRequest)
		if gone || fault != NoFault {
			err = connectionLost()
		}
	})
	return err
}

// Rollback implements pgport.Tx.
func (t *Tx) Rollback(context.Context) (err error) {
	t.client.host.Enter(func() { err = t.close(false) })
	return err
}
