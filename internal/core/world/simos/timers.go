package simos

// The timers after which TCP gives up on a peer, and how they run during a partition.

import (
	"cmp"
	"net"
	"slices"
	"time"
)

// tcpTimers are the options of tcp(7) that decide when a connection times out.
type tcpTimers struct {
	keepAlive      bool
	idle, interval time.Duration
	probes         int
	userTimeout    time.Duration
}

var (
	linuxTimers = tcpTimers{idle: 2 * time.Hour, interval: 75 * time.Second, probes: 9}
	goTimers    = tcpTimers{keepAlive: true, idle: 15 * time.Second, interval: 15 * time.Second, probes: 9}
)

// SetKeepAliveConfig is that of a *net.TCPConn: zero is Go's default, and a negative value changes
// nothing. On a listener it applies to the connections that arrive from now on.
func (t *tcpTimers) SetKeepAliveConfig(config net.KeepAliveConfig) error {
	if t.keepAlive = config.Enable; config.Interval >= 0 {
		t.interval = wholeSeconds(cmp.Or(config.Interval, goTimers.interval))
	}
	if config.Count >= 0 {
		t.probes = cmp.Or(config.Count, goTimers.probes)
	}
	return t.SetKeepAlivePeriod(config.Idle)
}

// SetKeepAlivePeriod is that of a *net.TCPConn.
func (t *tcpTimers) SetKeepAlivePeriod(idle time.Duration) error {
	if idle >= 0 {
		t.idle = wholeSeconds(cmp.Or(idle, goTimers.idle))
	}
	return nil
}

// SetKeepAliveConfig also applies to an outage that has begun.
func (c *conn) SetKeepAliveConfig(config net.KeepAliveConfig) error {
	defer c.timersChanged(c.tcpTimers)
	return c.tcpTimers.SetKeepAliveConfig(config)
}

// SetKeepAlivePeriod also applies to an outage that has begun.
func (c *conn) SetKeepAlivePeriod(idle time.Duration) error {
	defer c.timersChanged(c.tcpTimers)
	return c.tcpTimers.SetKeepAlivePeriod(idle)
}

// timersChanged restarts the probes of an outage. The time that has passed counts as idle.
func (c *conn) timersChanged(old tcpTimers) {
	if c.onTimers != nil && c.tcpTimers != old {
		Detached(c.onTimers)
	}
	if o := c.outage; o != nil && !passed(o.until) && !o.unacked && c.tcpTimers != old {
		if o.givesUp = (time.Time{}); c.keepAlive {
			o.givesUp = time.Now().Add(c.idleTimeout() - min(c.idle, time.Since(o.began)))
		}
		c.watchOutage(false)
	}
}

func wholeSeconds(d time.Duration) time.Duration { return (d + time.Second - 1).Truncate(time.Second) }

func (t *tcpTimers) inherit(from tcpTimers) { *t = from }

// idleTimeout is how long an idle connection with keep-alive outlives its peer. TCP_USER_TIMEOUT
// replaces the count of probes, but is checked only when a probe after the first is due.
func (t *tcpTimers) idleTimeout() time.Duration {
	probes := time.Duration(t.probes)
	if t.userTimeout > 0 {
		probes = max(1, (t.userTimeout-t.idle+t.interval-1)/t.interval)
	}
	return t.idle + probes*t.interval
}

// sendTimeout is how long data may go unacknowledged.
func (t *tcpTimers) sendTimeout() time.Duration { return cmp.Or(t.userTimeout, retransmission) }

// outage is a partition as one end of a connection sees it.
type outage struct {
	began, until, givesUp time.Time
	unacked               bool // data has been sent, which stops the probes
	timer                 *time.Timer
}

// LinksCut starts the timers of the connections that a new partition cuts. k may be nil.
func (k *Kernel) LinksCut() {
	if k == nil {
		return
	}
	for _, p := range k.processes {
		for _, c := range p.conns {
			c.watchOutage(false)
		}
	}
}

// watchOutage lets the connection time out if a partition outlasts its timer. The world does that
// for a Socket.
func (c *conn) watchOutage(sent bool) {
	if c.onClose != nil || c.silence != nil {
		return
	}
	left := max(c.owner.cutOffFrom(c.peer.owner), c.peer.owner.cutOffFrom(c.owner))
	if left <= 0 {
		return
	}
	now := time.Now()
	if c.outage == nil || passed(c.outage.until) {
		if c.outage = (&outage{began: now}); c.keepAlive {
			c.outage.givesUp = now.Add(c.idleTimeout())
		}
	}
	o := c.outage
	if o.until = now.Add(left); sent && !o.unacked {
		o.unacked, o.givesUp = true, now.Add(c.sendTimeout())
	}
	if o.timer != nil {
		o.timer.Stop()
	}
	if !o.givesUp.IsZero() && o.givesUp.Before(o.until) {
		Detached(func() { o.timer = time.AfterFunc(time.Until(o.givesUp), c.giveUp) })
	}
}

// giveUp loses what the partition has held back. The peer learns of it only when it gets through.
func (c *conn) giveUp() {
	if c.closed || passed(c.timesOut) {
		return
	}
	c.loseHeld()
	c.peer.loseHeld()
	c.timeOut(0)
	if peer := c.peer; !passed(peer.timesOut) {
		if peer.losePeer(c.outage.until); peer.outage != nil && peer.outage.unacked {
			peer.sentInVain()
		}
	}
}

// loseHeld drops the data that has not arrived yet.
func (c *conn) loseHeld() {
	if held := slices.IndexFunc(c.inbox, func(s segment) bool { return !passed(s.arrives) }); held >= 0 {
		for _, lost := range c.inbox[held:] {
			c.unread -= len(lost.data)
		}
		c.inbox = c.inbox[:held]
	}
}
