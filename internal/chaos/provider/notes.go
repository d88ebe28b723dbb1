package provider

// What has become of the connections that are no recorded calls. A result names them all, since its
// verdict says nothing of them.

import (
	"maps"
	"slices"
	"strings"
	"sync"
)

// Treatment is what was done with a connection.
type Treatment int

// The treatments.
const (
	// OwnServer is a connection to a server that the service has started itself.
	OwnServer Treatment = iota
	// Stopped is what was refused, or dropped unread.
	Stopped
	// Withheld is a feature of the kernel that was refused, and that clients do without.
	Withheld
	// unused is a connection that has ended without a request.
	unused
	answeredAsLocal
	answeredAsProxy
	answeredAsRelay
)

// treatments has the words before the names of each. isGap says that a call may have been missed.
var treatments = []struct {
	words string
	isGap bool
}{
	OwnServer:       {"not compared, since the service itself is the server", true},
	Stopped:         {"refused or dropped, and so not compared", true},
	Withheld:        {"refused, as in a container", false},
	unused:          {"closed without a request of HTTP, gRPC or SMTP", true},
	answeredAsLocal: {"answered in place of a server on this machine, since no --mock names it", false},
	answeredAsProxy: {"answered in place of a client's own proxy", false},
	answeredAsRelay: {"answered in place of a mail server on this machine", false},
}

// notes is shared by all runs of a service.
type notes struct {
	mu    sync.Mutex
	names map[Treatment]map[string]bool
	// hangUps counts, by host, the TLS connections that have ended after our certificate, without a
	// request. It is negative once one has had a request.
	hangUps map[string]int
}

// Note records the treatment of something with a name, such as "localhost:8080".
func (r *Routes) Note(treatment Treatment, name string) {
	n := &r.notes
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.names == nil {
		n.names = map[Treatment]map[string]bool{}
	}
	if n.names[treatment] == nil {
		n.names[treatment] = map[string]bool{}
	}
	n.names[treatment][name] = true
}

// Notes returns a sentence for each treatment that has occurred, and apart from those the names at
// which a call may have been missed.
func (r *Routes) Notes() (sentences, gaps []string) {
	for _, host := range r.hungUpOn(1) {
		r.Note(unused, "TLS to "+host)
	}
	r.notes.mu.Lock()
	defer r.notes.mu.Unlock()
	for treatment, t := range treatments {
		names := slices.Sorted(maps.Keys(r.notes.names[Treatment(treatment)]))
		if len(names) == 0 {
			continue
		}
		sentences = append(sentences, t.words+": "+strings.Join(names, ", "))
		if t.isGap {
			gaps = append(gaps, names...)
		}
	}
	return sentences, gaps
}

// noteTLS takes a connection that has got a certificate. It reports whether the host has ever got a
// request. A publisher's hang-ups do not count, since it exits in the midst of its calls.
func (e *Endpoint) noteTLS(host string, isUsed bool) (wasEverUsed bool) {
	n := &e.provider.routes.notes
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.hangUps == nil {
		n.hangUps = map[string]int{}
	}
	if isUsed || n.hangUps[host] < 0 {
		n.hangUps[host] = -1
		return true
	}
	if e.caller.IsWorker {
		n.hangUps[host]++
	}
	return false
}

// Distrusted lists the hosts whose certificate the clients seem to reject. Some clients only hang
// up, as one does that gives a call up. So that must happen several times, and no call must ever
// have come.
func (r *Routes) Distrusted() []string { return r.hungUpOn(3) }

func (r *Routes) hungUpOn(times int) (hosts []string) {
	r.notes.mu.Lock()
	defer r.notes.mu.Unlock()
	for host, count := range r.notes.hangUps {
		if count >= times {
			hosts = append(hosts, host)
		}
	}
	slices.Sort(hosts)
	return hosts
}
