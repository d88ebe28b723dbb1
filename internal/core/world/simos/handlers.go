package simos

// Hosts that are HTTP handlers, for clients that need a connection: a websocket outlives its
// request.

import (
	"net"
	"net/http"
	"strings"
)

type servedHandler struct {
	http.Handler
	listener net.Listener // nil until a client needs it
	ip       net.IP
}

// AddHandler lets processes dial a host that is a handler. k may be nil.
func (k *Kernel) AddHandler(host string, handler http.Handler) {
	if k != nil {
		k.handlers[host] = &servedHandler{Handler: handler, ip: k.publicIP(host)}
	}
}

// publicIP is in no reserved range, since programs refuse those before they call a customer's
// webhook. No packet leaves the simulation.
func (k *Kernel) publicIP(host string) net.IP {
	if known := k.handlers[host]; known != nil {
		return known.ip
	}
	number := len(k.handlers) + 1
	return net.IPv4(93, 184, byte(number>>8), byte(number))
}

// ServedName returns the name of the handler that a name or an IP address means. It returns any
// other as it is. k may be nil.
func (k *Kernel) ServedName(name string) string {
	if k == nil || k.handlers[name] != nil {
		return name
	}
	ip := net.ParseIP(name)
	for host, h := range k.handlers { // at most one matches
		if h.ip.Equal(ip) || host == strings.ToLower(strings.TrimSuffix(name, ".")) {
			return host
		}
	}
	return name
}

// HandlerAddress returns the address of an http.Server among the services that runs the handler.
func (k *Kernel) HandlerAddress(host string) string {
	h := k.handlers[host]
	if h.listener == nil {
		h.listener, _ = k.services.Listen("tcp", ":0") // an ephemeral port is free
		k.services.Run(func() { go http.Serve(h.listener, h.Handler) })
	}
	return h.listener.Addr().String()
}
