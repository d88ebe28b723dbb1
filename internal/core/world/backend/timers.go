package backend

import "time"

// TCPTimers are the options of tcp(7) that a server sets on a connection with keep-alive. A zero
// field has the default of Linux.
type TCPTimers struct {
	Idle, Interval time.Duration
	Probes         int
	UserTimeout    time.Duration
}

// Prober is a Session whose server sets TCP's timers. Any other has keep-alive with the defaults.
type Prober interface {
	TCPTimers() TCPTimers
}
