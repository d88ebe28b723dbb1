package x509

import (
	"runtime"
	"time"
)

// simIssued reports whether a certificate is valid on the real machine, although it lies in the
// future of a simulation, which starts at a fixed date. The margin keeps certificates that the
// simulation itself makes subject to its clocks.
func simIssued(c *Certificate, now time.Time) bool {
	const margin = 30 * 24 * time.Hour
	return runtime.SimOn() && c.NotBefore.Sub(time.Now()) > margin && time.Since(now).Abs() < margin &&
		c.NotBefore.Unix() <= runtime.SimRealSeconds()
}
