package sql

import (
	"context"
	"database/sql/driver"
	"time"
)

// The backend that calls SimWatch declares the same two types, and documents them.
type (
	simSession = interface {
		Issue(ctx context.Context, query string, args []any, isSole, isReserved bool) simCall
		Boundaries() (begin, commit, rollback string)
	}
	simCall = interface {
		IsHeld() bool
		Wait()
		Start(session any)
		Row(err error)
		Finish(err error)
		Return()
	}
)

var simOpen func(driver.Conn) simSession

// SimWatch shows each new connection to open, which returns nil to leave it alone. It is a method,
// so that a type assertion can find it.
func (*DBStats) SimWatch(open func(driver.Conn) simSession) { simOpen = open }

var simRetire func(session any) func(isPinned bool) bool

// SimRetire shows the session of each new connection to watch, or nil if it has none. The result,
// unless it is nil, says whether the connection has reached the end of its life.
func (*DBStats) SimRetire(watch func(session any) func(isPinned bool) bool) { simRetire = watch }

// simConn is a part of driverConn.
type simConn struct {
	simSession   simSession
	simLatest    simCall
	simIsRetired func(isPinned bool) bool
	// simIsReserved says that a Tx or a Conn has the connection.
	simIsReserved bool
	// simIsSole is copied from the pool, whose lock not every caller of simExpired holds.
	simIsSole bool
}

func simConnOf(ci driver.Conn) (c simConn) {
	if simOpen != nil {
		c.simSession = simOpen(ci)
	}
	if simRetire != nil {
		c.simIsRetired = simRetire(c.simSession)
	}
	return c
}

// simExpired is asked whenever the connection leaves or enters the pool. It is pinned if the pool's
// own settings never lead to a second one.
func (dc *driverConn) simExpired(lifetime time.Duration) bool {
	return dc.simIsRetired != nil && dc.simIsRetired(lifetime <= 0 && dc.simIsSole)
}

func (dc *driverConn) simReserve(isReserved bool) {
	if dc.simSession != nil {
		dc.simIsReserved = isReserved
	}
}

func (dc *driverConn) simLatestCall() (call simCall) {
	if dc.simSession != nil {
		withLock(dc, func() { call = dc.simLatest })
	}
	return call
}

// simLoan is a connection, with the way to release it and to get another.
type simLoan struct {
	dc      *driverConn
	release func(error)
	renew   func() (*driverConn, func(error), error)
	call    simCall
}

func (dc *driverConn) simLoan(ctx context.Context, release func(error)) *simLoan {
	return &simLoan{dc: dc, release: release, renew: func() (*driverConn, func(error), error) {
		next, err := dc.db.conn(ctx, cachedOrNewConn)
		return next, next.releaseConn, err
	}}
}

// start begins a call. While a fault holds it back, its connection is in the pool, as if its
// goroutine had come later. After an error the loan has no connection.
func (l *simLoan) start(ctx context.Context, query string, args []any) (err error) {
	isSole := l.dc.db.Stats().MaxOpenConnections == 1
	l.call = l.dc.simSession.Issue(ctx, query, args, isSole, l.dc.simIsReserved)
	switch {
	case l.call == nil:
		withLock(l.dc, func() { l.dc.simLatest = nil })
		return nil
	case l.dc.simIsReserved:
		l.call.Wait()
	case l.call.IsHeld():
		l.release(nil)
		l.call.Wait()
		l.dc, l.release, err = l.renew()
	}
	if err != nil {
		l.call.Finish(err)
		l.call.Return()
		return err
	}
	withLock(l.dc, func() {
		l.dc.simLatest = l.call
		l.call.Start(l.dc.simSession)
	})
	return nil
}

// end releases the connection before a fault can hold the caller.
func (l *simLoan) end(err error) {
	if call := l.finish(err); call != nil {
		defer call.Return()
	}
	l.release(err)
}

// finish returns nil if no call is under way.
func (l *simLoan) finish(err error) simCall {
	call := l.call
	if call != nil {
		l.call = nil
		withLock(l.dc, func() { call.Finish(err) })
	}
	return call
}

func (dc *driverConn) simStatement(ctx context.Context, release func(error), query string, args []any) (*driverConn, func(error), error) {
	l := dc.simLoan(ctx, release)
	err := l.start(ctx, query, args)
	return l.dc, l.end, err
}

func (s *Stmt) simStatement(ctx context.Context, dc *driverConn, release func(error), ds *driverStmt, args []any) (*driverConn, func(error), *driverStmt, error) {
	l := &simLoan{dc: dc, release: release, renew: func() (next *driverConn, release func(error), err error) {
		next, release, ds, err = s.connStmt(ctx, cachedOrNewConn)
		return next, release, err
	}}
	err := l.start(ctx, s.query, args)
	return l.dc, l.end, ds, err
}

// simBegin also returns a function that ends the call, since a transaction keeps its connection.
func (dc *driverConn) simBegin(ctx context.Context, release func(error)) (_ *driverConn, _, begun func(error), _ error) {
	l := dc.simLoan(ctx, release)
	query, _, _ := dc.simSession.Boundaries()
	if err := l.start(ctx, query, nil); err != nil {
		return nil, nil, nil, err
	}
	l.dc.simIsReserved = true
	return l.dc, l.end, func(err error) {
		if call := l.finish(err); call != nil {
			call.Return()
		}
	}, nil
}

func (tx *Tx) simEnd(commits bool) {
	if tx.dc.simSession == nil {
		return
	}
	_, commit, query := tx.dc.simSession.Boundaries()
	if commits {
		query = commit
	}
	// A reserved connection is not renewed, so there is no error.
	_, tx.releaseConn, _ = tx.dc.simStatement(tx.ctx, tx.releaseConn, query, nil)
}
