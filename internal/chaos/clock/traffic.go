package clock

// A process that waits for an answer of this one looks idle. So the clock watches the connections
// on which they talk.

import (
	"net"
	"sync/atomic"
	"time"
)

// answerTime is how long, in real time, an unanswered request keeps the clock from skipping. After
// that it is taken to be held, by a fault or by a lock.
const answerTime = 150 * time.Millisecond

// Watch returns a listener whose unread and unanswered requests keep the clock from skipping.
func (c *Clock) Watch(listener net.Listener) net.Listener { return watchedListener{listener, c} }

type watchedListener struct {
	net.Listener
	clock *Clock
}

func (l watchedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c, watched := l.clock, &watchedConn{Conn: conn, clock: l.clock}
	watched.askedAt.Store(time.Now().UnixNano())
	c.events.Add(1)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conns == nil {
		c.conns = map[*watchedConn]struct{}{}
	}
	c.conns[watched] = struct{}{}
	return watched, nil
}

type watchedConn struct {
	net.Conn
	clock     *Clock
	isReading atomic.Bool
	askedAt   atomic.Int64 // in Unix nanoseconds; 0 once the request is answered
}

// ExpectSilence says that the last request on a watched connection waits for something to happen,
// as a long poll does, so that the clock may skip at once.
func ExpectSilence(conn net.Conn) {
	if watched, ok := conn.(*watchedConn); ok {
		watched.askedAt.Store(0)
	}
}

// ExpectAnswer says that a request on a watched connection is about to be served, although it was
// read earlier.
func ExpectAnswer(conn net.Conn) {
	if watched, ok := conn.(*watchedConn); ok {
		watched.askedAt.Store(time.Now().UnixNano())
	}
}

func (w *watchedConn) Read(p []byte) (int, error) {
	w.isReading.Store(true)
	n, err := w.Conn.Read(p)
	if n > 0 {
		w.askedAt.Store(time.Now().UnixNano())
		w.clock.events.Add(1)
	}
	w.isReading.Store(false)
	return n, err
}

func (w *watchedConn) Write(p []byte) (int, error) {
	askedAt := w.askedAt.Load()
	n, err := w.Conn.Write(p)
	w.clock.events.Add(1)
	w.askedAt.CompareAndSwap(askedAt, 0) // the next request may have come already
	return n, err
}

func (w *watchedConn) Close() error {
	w.clock.mu.Lock()
	delete(w.clock.conns, w)
	w.clock.mu.Unlock()
	return w.Conn.Close()
}

// hasTraffic needs the lock.
func (c *Clock) hasTraffic() bool {
	for conn := range c.conns {
		if conn.isReading.Load() && hasUnreadBytes(conn.Conn) {
			return true
		}
		if time.Since(time.Unix(0, conn.askedAt.Load())) < answerTime {
			return true
		}
	}
	return false
}
