package simos

// Hosts that are HTTP handlers, for clients that need a connection: a websocket outlives its
// request.

import (
	"net"
	"net/http"
)

type servedHandler struct {
	http.Handler
	listener net.Listener // nil until a client needs it
}

// AddHandler lets processes dial a host that is a handler. k may be nil.
func (k *Kernel) AddHandler(host string, handler http.Handler) {
	if k != nil {
		k.handlers[host] = &servedHandler{Handler: handler}
	}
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
