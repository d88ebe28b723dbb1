package simos

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"time"
)

// conn is one end of a TCP or Unix connection. A partition holds data back and loses none.
type conn struct {
	owner    *Process
	peer     *conn
	address  net.Addr
	inbox    []segment
	unread   int // bytes in the inbox
	changed  event
	order    Order          // released by whatever can end a read or a write
	frames   *frameReader   // of what it writes, if that is HTTP/2
	statuses map[uint32]int // by stream: of the gRPC calls that a fault fails
	silence  *silence       // nil unless its peer has vanished
	outage   *outage        // nil until a partition cuts it
	onClose  func()         // of a Socket
	onTimers func()         // of a Socket: its timers have changed

	tcpTimers
	descriptor int            // for its syscall.RawConn
	options    map[option]int // that were set there, and have no effect

	accepted, ipv6              bool
	closed, broken              bool
	stale                       bool // see Process.StaleWrites
	writing                     bool // a write is between two of its parts
	abortive                    bool // closing it resets it, as after SetLinger(0)
	refusesTLS                  bool // its peer is a handler, which has no certificate; until the first write
	wasReset                    bool // and no call has failed with that yet
	readDeadline, writeDeadline time.Time
	timesOut                    time.Time // if it is half-open
}

// option is one of setsockopt.
type option struct{ level, name int }

// stream is a conn between two processes, which package net wraps in a TCPConn.
type stream struct{ *conn }

// segment is data on its way, or the end of the stream.
type segment struct {
	arrives time.Time
	data    []byte
	end     error
}

func (c *conn) failure(operation string, err error) error {
	c.order.Acquire()
	if number, is := err.(syscall.Errno); is {
		err = os.NewSyscallError(operation, number)
	}
	return &net.OpError{Op: operation, Net: c.address.Network(), Source: c.address, Addr: c.peer.address, Err: err}
}

func passed(at time.Time) bool { return !at.IsZero() && time.Until(at) <= 0 }

// earlier treats the zero time as never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

func (c *conn) Read(into []byte) (int, error) {
	if len(into) == 0 && !c.closed {
		return 0, nil
	}
	if err := c.awaitData(); err != nil {
		return 0, c.failure("read", err)
	}
	return c.take(into)
}

func (c *conn) readError() error {
	if c.closed {
		return net.ErrClosed
	} else if passed(c.readDeadline) {
		return os.ErrDeadlineExceeded
	}
	return nil
}

// awaitData returns when data or the end of the stream has arrived.
func (c *conn) awaitData() error {
	for {
		if err := c.readError(); err != nil {
			return err
		}
		until := c.readDeadline
		if len(c.inbox) > 0 {
			if passed(c.inbox[0].arrives) {
				return nil
			}
			until = earlier(until, c.inbox[0].arrives)
		}
		c.changed.wait(c.owner.kernel, until)
	}
}

// take reads all that has arrived, across the boundaries of writes.
func (c *conn) take(into []byte) (n int, err error) {
	c.order.Acquire()
	if first := &c.inbox[0]; first.end != nil {
		if err = first.end; errors.Is(err, syscall.ECONNRESET) {
			c.tellReset()
		}
		return 0, err
	}
	into = into[:c.readLimit(len(into))]
	for n < len(into) && len(c.inbox) > 0 && c.inbox[0].end == nil && (n == 0 || passed(c.inbox[0].arrives)) {
		first := &c.inbox[0]
		taken := copy(into[n:], first.data)
		if n, first.data = n+taken, first.data[taken:]; len(first.data) == 0 {
			c.inbox = c.inbox[1:]
		}
	}
	if c.unread -= n; c.unread+n >= bufferSize {
		c.peer.changed.signal()
	}
	receivedInto(into[:n])
	return n, nil
}

// tellReset is called when a call reports a reset. Linux does that once; later reads see the end of
// the stream.
func (c *conn) tellReset() {
	c.wasReset = false
	for i := range c.inbox {
		if errors.Is(c.inbox[i].end, syscall.ECONNRESET) {
			c.inbox[i].end = io.EOF
		}
	}
}

// catchUp ends the delay of what the peer has sent, when a write fails because of its reset. That
// came later, so a read cannot block now. gRPC relies on it: it retries until its reader fails.
func (c *conn) catchUp() {
	for i := range c.inbox {
		c.inbox[i].arrives = earlier(c.inbox[i].arrives, time.Now())
	}
	c.changed.signal()
}

// bufferSize is how much unread data blocks the next write.
const bufferSize = 1 << 20

// awaitRoom returns when the next part of a write can be sent. Only the first waits for others.
func (c *conn) awaitRoom(first bool) error {
	var givesUp time.Time // on a peer that reads nothing
	for unread := -1; ; {
		if c.userTimeout > 0 && c.peer.unread != unread {
			unread, givesUp = c.peer.unread, time.Now().Add(c.userTimeout)
		}
		switch {
		case c.closed:
			return net.ErrClosed
		case c.isUnix() && c.peer.closed:
			return syscall.EPIPE
		case c.wasReset:
			c.catchUp()
			c.tellReset()
			return syscall.ECONNRESET
		case c.broken:
			if c.peer.closed {
				c.catchUp()
			}
			return syscall.EPIPE
		case passed(c.timesOut):
			return syscall.ETIMEDOUT
		case passed(c.writeDeadline):
			return os.ErrDeadlineExceeded
		case first && c.writing:
		case c.peer.unread < bufferSize || c.refused():
			return nil
		}
		if passed(givesUp) {
			c.timeOut(0)
			c.peer.losePeer(givesUp)
			continue
		}
		c.changed.wait(c.owner.kernel, earlier(givesUp, earlier(c.writeDeadline, c.timesOut)))
	}
}

// isUnix selects the sockets whose writer sees the state of its peer at once.
func (c *conn) isUnix() bool { return c.address.Network() == "unix" }

// refused reports whether the peer answers data with a reset.
func (c *conn) refused() bool {
	return c.peer.closed && c.timesOut.IsZero() && (c.silence == nil || passed(c.silence.back))
}

func (c *conn) Write(data []byte) (n int, err error) {
	if c.refusesTLS && bytes.HasPrefix(data, []byte{22, 3}) { // a handshake record
		return 0, c.failure("write", c.owner.refuse("TLS to a handler", "a client other than net/http uses TLS with a host of World.Serve"))
	}
	c.refusesTLS = false
	c.countIfStale()
	spend(sendTime)
	if err = c.awaitRoom(true); err != nil {
		return 0, c.failure("write", err)
	}
	if len(data) > bufferSize {
		c.writing = true
		defer func() {
			c.writing = false
			c.changed.signal()
		}()
	}
	for n < len(data) {
		part := data[n:min(len(data), n+bufferSize)]
		if c.send(part); len(part) < len(data)-n {
			if err = c.awaitRoom(false); err != nil {
				return n + len(part), c.failure("write", err)
			}
		}
		n += len(part)
	}
	return n, nil
}

func (c *conn) send(data []byte) {
	sentFrom(data)
	c.peer.order.Release()
	to, packet := c.peer.owner, segment{data: bytes.Clone(data)}
	sent := Packet{Point: PointSend + to.state.Host, Text: fmt.Sprintf("send to %s: %s", to.state.Host, preview(data)), Meaning: c.decoded(data)}
	sent.fromServer = c.accepted
	sent.CallsGRPC = c.frames != nil && c.frames.call != 0 && to == to.kernel.services
	err := c.owner.linkTo(to.host).SendPacket(sent, func(t Transit) {
		if c.silence != nil {
			c.sentInVain()
		}
		c.watchOutage(true)
		if sent.CallsGRPC && t.GRPCStatus != 0 {
			Detached(func() { packet.data = c.failCall(packet.data, t) })
		} else if c.statuses != nil {
			Detached(func() { packet.data = c.withStatuses(packet.data) })
		}
		c.broken = c.broken || c.refused()
		if half := len(data) / 2; t.Split && half > 0 {
			c.transmit(segment{data: packet.data[:half]}, t.Delay)
			packet.data, t.Delay = packet.data[half:], t.Delay+time.Millisecond
		}
		c.transmit(packet, t.Delay)
	})
	if timeout, is := err.(HalfOpen); is {
		c.timeOut(cmp.Or(c.userTimeout, time.Duration(timeout)))
		if !c.peer.keepAlive {
			c.peer.losePeer(time.Time{})
		} else {
			c.peer.timeOut(min(time.Duration(timeout), c.peer.idleTimeout()))
		}
	} else if err != nil {
		c.reset() // the write has left the buffer: the next call hears of it
	}
}

// HalfOpen is the error of Link.Send after which a connection carries nothing more. It is the time
// until the sender gives up retransmitting.
type HalfOpen time.Duration

func (HalfOpen) Error() string { return "the connection is half-open" }

// timeOut ends the inbox, so that nothing that is sent later can be read.
func (c *conn) timeOut(after time.Duration) {
	c.timesOut = earlier(c.timesOut, time.Now().Add(after))
	c.inbox = append(c.inbox, segment{arrives: c.timesOut, end: c.failure("read", syscall.ETIMEDOUT)})
	c.changed.signal()
}

// preview shows the first line of a text protocol, without a query string, which may hold secrets.
func preview(data []byte) string {
	line := data[:min(len(data), 80)]
	if end := bytes.IndexAny(line, "\r\n?"); end >= 0 {
		line = line[:end]
	}
	if len(line) < 2 || bytes.ContainsFunc(line, func(r rune) bool { return r < ' ' || r > '~' }) {
		return fmt.Sprintf("%d bytes", len(data))
	}
	return string(line)
}

func (c *conn) transmit(s segment, delay time.Duration) {
	if c.peer.silence != nil {
		return
	}
	s.arrives = time.Now().Add(max(delay, c.owner.cutOffFrom(c.peer.owner)))
	c.peer.inbox = append(c.peer.inbox, s)
	c.peer.unread += len(s.data)
	c.peer.changed.signal()
}

// reset breaks the connection at both ends. Data that was sent before can still be read.
func (c *conn) reset() {
	for _, end := range []*conn{c, c.peer} {
		end.wasReset, end.broken = end.wasReset || !end.broken, true
		end.transmit(segment{end: end.peer.failure("read", syscall.ECONNRESET)}, 0)
	}
}

// CloseWrite shuts down the writing side, as that of a *net.TCPConn.
func (c *conn) CloseWrite() error {
	if c.closed {
		return c.failure("close", net.ErrClosed)
	}
	c.broken = true
	c.ending()
	c.transmit(segment{end: io.EOF}, 0)
	return nil
}

// CloseRead ends reading after what has been received so far.
func (c *conn) CloseRead() error {
	if c.closed {
		return c.failure("close", net.ErrClosed)
	}
	c.ending()
	c.peer.broken = c.peer.broken || c.isUnix()
	c.inbox = append(c.inbox, segment{arrives: time.Now(), end: io.EOF})
	c.changed.signal()
	return nil
}

// SetLinger makes Close reset the connection if seconds is 0.
func (c *conn) SetLinger(seconds int) error {
	c.abortive = seconds == 0
	return nil
}

func (c *conn) Close() error {
	if c.closed {
		return c.failure("close", net.ErrClosed)
	}
	c.close()
	return nil
}

func (c *conn) ending() {
	c.order.Release()
	c.peer.order.Release()
}

func (c *conn) close() {
	c.ending()
	c.closed, c.owner.conns = true, without(c.owner.conns, c)
	if gone := c.owner.vanished; gone != nil && c.onClose == nil && c.peer.owner.host != c.owner.host {
		c.peer.losePeer(gone.back)
		return
	}
	end := io.EOF
	if c.abortive || len(c.inbox) > 0 && c.inbox[0].end == nil && passed(c.inbox[0].arrives) { // unread data
		end = c.peer.failure("read", syscall.ECONNRESET)
		if peer := c.peer; !peer.broken && peer.timesOut.IsZero() && c.owner.cutOffFrom(peer.owner) <= 0 {
			peer.broken, peer.wasReset = true, true
		}
	}
	c.transmit(segment{end: end}, 0)
	c.changed.signal()
	if c.onClose != nil {
		c.onClose()
	}
}

func (c *conn) LocalAddr() net.Addr  { return c.reported(c.address) }
func (c *conn) RemoteAddr() net.Addr { return c.reported(c.peer.address) }

// reported follows Linux, where only a socket of IPv6 maps IPv4 addresses to 16 bytes. Package
// netip tells the two forms apart.
func (c *conn) reported(address net.Addr) net.Addr {
	if tcp, is := address.(*net.TCPAddr); is && !c.ipv6 && tcp.IP.To4() != nil {
		return &net.TCPAddr{IP: tcp.IP.To4(), Port: tcp.Port}
	}
	return address
}

func (c *conn) SetDeadline(at time.Time) error {
	c.writeDeadline = at
	return c.SetReadDeadline(at)
}

func (c *conn) SetReadDeadline(at time.Time) error  { return c.set(&c.readDeadline, at) }
func (c *conn) SetWriteDeadline(at time.Time) error { return c.set(&c.writeDeadline, at) }

func (c *conn) set(deadline *time.Time, at time.Time) error {
	if c.closed {
		return c.failure("set", net.ErrClosed)
	}
	*deadline = at
	c.order.Release()
	c.changed.signal()
	return nil
}
