package httptest

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"runtime"
)

// simServer is part of every Server.
type simServer struct {
	// owner is the process that has called NewTestServer, or nil.
	owner     *runtime.SimProcess
	listeners []net.Listener
}

// simServe puts a server of NewTestServer on the simulated network, where its calls get faults, and
// reports whether it has. An ordinary test is one process, so it keeps the network in memory.
func (s *Server) simServe(transport *http.Transport) bool {
	owner := s.sim.owner
	if owner == nil || owner.Test || !runtime.SimOn() {
		return false
	}
	defer runtime.SimEnter(runtime.SimCurrent())
	runtime.SimEnter(owner)
	plain, secure := s.simListen(), s.simListen()
	dial := func(ctx context.Context, to net.Listener) (net.Conn, error) {
		_, port, _ := net.SplitHostPort(to.Addr().String())
		return new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(owner.Host, port))
	}
	transport.TLSClientConfig.InsecureSkipVerify = true
	transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx, plain) }
	transport.DialTLSContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
		conn, err := dial(ctx, secure)
		if err != nil {
			return nil, err
		}
		return tls.Client(conn, transport.TLSClientConfig), nil
	}
	s.URL = "http://example.com"
	s.goServe(plain)
	s.goServe(tls.NewListener(secure, s.TLS))
	return true
}

func (s *Server) simListen() net.Listener {
	listener, err := net.Listen("tcp", ":0")
	if err != nil {
		panic("httptest: NewTestServer: " + err.Error())
	}
	s.sim.listeners = append(s.sim.listeners, listener)
	return listener
}

func (s *simServer) close() {
	for _, listener := range s.listeners {
		listener.Close()
	}
}
