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

// simRoots trusts the certificate of a simulated outside host, as a machine trusts that of a real
// one. The issuer's name is proof enough, since a process can reach nothing outside its simulation.
func simRoots(c *Certificate, roots *CertPool) *CertPool {
	if runtime.SimCurrent() == nil || c.Issuer.CommonName != "Fencepost simulated host" {
		return roots
	}
	roots = NewCertPool()
	roots.AddCert(c)
	return roots
}

// simHasAnyName reports whether a simulated server's certificate stands for every host name and
// address. A client behind a proxy or a tunnel expects a name that the server cannot know.
func simHasAnyName(c *Certificate) bool {
	isSimulated := runtime.SimCurrent() != nil && c.Issuer.CommonName == "Fencepost simulated host"
	return isSimulated && len(c.DNSNames) > 0 && c.DNSNames[len(c.DNSNames)-1] == "*"
}
