package provider

// What has become of the connections that are no recorded calls. A result names them all, since its
// verdict says nothing of them.

import (
	"fmt"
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
	answeredAsLocal: {"answered in place of a server on this machine (if that is your mock, name it with --mock)", false},
	answeredAsProxy: {"answered in place of a client's own proxy", false},
	answeredAsRelay: {"answered in place of a mail server on this machine", false},
}

// notes is shared by all runs of a service.
type notes struct {
	mu    sync.Mutex
	names map[Treatment]map[string]bool
	tls   map[string]tlsHistory // by host
}

// tlsProgress is how far a TLS connection has come.
type tlsProgress int

const (
	gaveUp    tlsProgress = iota // before our certificate
	hungUp                       // after it, and before the end of the handshake
	trusted                      // it has completed the handshake
	requested                    // it has also begun a request or a mail
)

// tlsHistory sums up the connections to one host.
type tlsHistory struct {
	furthest tlsProgress
	hangUps  int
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

// maxNames bounds a sentence, since a name may have a random part.
const maxNames = 10

// Notes returns a sentence for each treatment that has occurred, and apart from those the names at
// which a call may have been missed.
func (r *Routes) Notes() (sentences, gaps []string) {
	for _, host := range r.hostsWith(func(h tlsHistory) bool { return h.furthest < requested }) {
		r.Note(unused, "TLS to "+host)
	}
	r.notes.mu.Lock()
	defer r.notes.mu.Unlock()
	for treatment, t := range treatments {
		names := slices.Sorted(maps.Keys(r.notes.names[Treatment(treatment)]))
		if len(names) == 0 {
			continue
		}
		if len(names) > maxNames {
			names = append(names[:maxNames], fmt.Sprintf("%d more", len(names)-maxNames))
		}
		sentences = append(sentences, t.words+": "+strings.Join(names, ", "))
		if t.isGap {
			gaps = append(gaps, names...)
		}
	}
	return sentences, gaps
}

// noteTLS takes the progress of a connection, and returns the furthest of any to its host. A
// publisher's do not count, since it may exit in the midst of a call.
func (e *Endpoint) noteTLS(host string, progress tlsProgress) (furthest tlsProgress) {
	if !e.caller.IsWorker {
		return progress
	}
	n := &e.provider.routes.notes
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.tls == nil {
		n.tls = map[string]tlsHistory{}
	}
	history := n.tls[host]
	history.furthest = max(history.furthest, progress)
	if progress == hungUp {
		history.hangUps++
	}
	n.tls[host] = history
	return history.furthest
}

// Distrusted lists the hosts whose certificate the workers seem to reject. Some clients then only
// hang up, as one does that gives a call up. So that must happen several times, and no handshake
// must ever have been completed.
func (r *Routes) Distrusted() []string {
	const minHangUps = 3
	return r.hostsWith(func(h tlsHistory) bool { return h.furthest == hungUp && h.hangUps >= minHangUps })
}

func (r *Routes) hostsWith(condition func(tlsHistory) bool) (hosts []string) {
	r.notes.mu.Lock()
	defer r.notes.mu.Unlock()
	for host, history := range r.notes.tls {
		if condition(history) {
			hosts = append(hosts, host)
		}
	}
	slices.Sort(hosts)
	return hosts
}
