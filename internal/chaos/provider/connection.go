package provider

// Package net/http serves only listeners, and a tunnel is a single connection.

import (
	"bufio"
	"net"
	"net/http"
	"sync/atomic"
)

// bufferedConn is a connection whose first bytes have been read into a buffer.
type bufferedConn struct {
	net.Conn
	buffer *bufio.Reader
}

func (c bufferedConn) Read(p []byte) (int, error) { return c.buffer.Read(p) }

// serveConnection serves a connection until it closes. It reports false if bytes have arrived on
// it, but no request.
func serveConnection(conn net.Conn, handler http.HandlerFunc) (isHTTP bool) {
	listener := singleListener{conn.LocalAddr(), make(chan net.Conn, 1)}
	listener.conns <- conn
	var hasBytes, hasRequest atomic.Bool
	server := http.Server{
		ErrorLog: silent,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
			hasRequest.Store(true)
			handler(w, request)
		}),
		ConnState: func(_ net.Conn, state http.ConnState) {
			switch state {
			case http.StateActive:
				hasBytes.Store(true)
			case http.StateClosed, http.StateHijacked:
				close(listener.conns)
			}
		},
	}
	_ = server.Serve(listener) // it ends with net.ErrClosed
	return hasRequest.Load() || !hasBytes.Load()
}

// singleListener accepts the connections in a channel.
type singleListener struct {
	address net.Addr
	conns   chan net.Conn
}

func (l singleListener) Accept() (net.Conn, error) {
	if conn, ok := <-l.conns; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l singleListener) Close() error   { return nil }
func (l singleListener) Addr() net.Addr { return l.address }
