//go:build fencepost_integration

package reported

// Bugs with timeouts, retries and broken connections.

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
)

// A database driver never repeats an increment after a connection error. But it repeats one after
// any error that the server returns, including a write timeout, whose outcome is unknown too.
func writeTimeoutRetried(w *simtest.World, fixed bool) {
	const unavailable, writeTimeout = http.StatusServiceUnavailable, http.StatusGatewayTimeout
	applied := w.AtMostOnce("no increment is applied twice")
	w.Serve("replica.example", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		applied.Did(nil, r.URL.Path)
	}))
	coordinate := func(reply http.ResponseWriter, r *http.Request) {
		_, err := post("http://replica.example"+r.URL.Path, 2*time.Second)
		if failure, is := errors.AsType[*net.OpError](err); is && failure.Op == "dial" {
			reply.WriteHeader(unavailable)
		} else if err != nil {
			reply.WriteHeader(writeTimeout)
		}
	}
	w.Exec("coordinator", simtest.Program{Main: func() {
		exitOn(http.ListenAndServe(":80", http.HandlerFunc(coordinate)))
	}})

	retryable := func(err error) bool {
		status, fromServer := errors.AsType[statusError](err)
		return fromServer && (!fixed || status == unavailable)
	}
	attempted := expect(w, "each call of the driver returns", 2)
	w.Go("app", func(_ context.Context, p *simtest.Process) error {
		for i := range attempted.steps {
			time.Sleep(time.Second)
			url := fmt.Sprintf("http://coordinator/increment-%d-%d", p.Life(), i)
			for range 3 {
				if _, err := post(url, 10*time.Second); !retryable(err) {
					break
				}
			}
			attempted.did(p, i)
		}
		return nil
	})
}

// upload is larger than a socket's buffer.
var upload = make([]byte, 4<<20)

// A load generator sets its request timeout as a read deadline, so a write can block without limit.
func readDeadlineOnly(w *simtest.World, fixed bool) {
	const timeout = 3 * time.Second
	serveTCP(w, "server", func(conn net.Conn) {
		if _, err := io.CopyN(io.Discard, conn, int64(len(upload))); err == nil {
			fmt.Fprintln(conn, "ok")
		}
	})
	request := func() error {
		conn, err := dial("server")
		if err != nil {
			return err
		}
		defer conn.Close()
		setDeadline := conn.SetReadDeadline
		if fixed {
			setDeadline = conn.SetDeadline
		}
		if err := setDeadline(time.Now().Add(timeout)); err != nil {
			return err
		}
		if _, err := conn.Write(upload); err != nil {
			return err
		}
		_, err = bufio.NewReader(conn).ReadString('\n')
		return err
	}
	overdue, served := w.Never("a request outlasts its timeouts"), expect(w, "each request is served", 2)
	w.Go("client", func(_ context.Context, p *simtest.Process) error {
		for !served.finished() {
			time.Sleep(time.Second)
			ended := make(chan error, 1)
			go func() { ended <- request() }()
			// Counting sleeps, not elapsed time, excuses a pause of the client itself.
			for waited := 0; len(ended) == 0; waited++ {
				if waited == 10 {
					overdue.Saw(p, "10 s, with 3 s to dial and 3 s for the request")
				}
				time.Sleep(time.Second)
			}
			if <-ended == nil {
				served.advance(p)
			}
		}
		return nil
	})
}

// broker sends a reading every second on a connection that has subscribed, and otherwise a ping.
func broker(conn net.Conn) {
	var subscribed atomic.Bool
	go func() {
		if line, _ := bufio.NewReader(conn).ReadString('\n'); line == "subscribe\n" {
			subscribed.Store(true)
		}
	}()
	for {
		time.Sleep(time.Second)
		message := "ping"
		if subscribed.Load() {
			message = "reading"
		}
		if _, err := fmt.Fprintln(conn, message); err != nil {
			return
		}
	}
}

// A client reconnects by itself, but subscribes only at start-up. The broker forgets a subscription
// with its connection.
func noResubscribe(w *simtest.World, fixed bool) {
	serveTCP(w, "broker", broker)
	received := expect(w, "readings keep arriving", 5)
	w.Go("subscriber", func(ctx context.Context, p *simtest.Process) error {
		subscribed := false
		session := func(conn net.Conn) {
			defer conn.Close()
			if fixed || !subscribed {
				if _, err := fmt.Fprintln(conn, "subscribe"); err != nil {
					return
				}
				subscribed = true
			}
			lines := bufio.NewScanner(conn)
			for ctx.Err() == nil && conn.SetReadDeadline(time.Now().Add(10*time.Second)) == nil && lines.Scan() {
				if lines.Text() == "reading" {
					received.advance(p)
				}
			}
		}
		for ; ctx.Err() == nil; time.Sleep(time.Second) {
			if conn, err := dial("broker"); err == nil {
				session(conn)
			}
		}
		return nil
	})
}

// pool limits the connections in use, and reuses idle ones.
type pool struct {
	slots chan struct{}
	idle  chan net.Conn
	fixed bool
}

func (p *pool) get() (net.Conn, error) {
	select {
	case p.slots <- struct{}{}:
	case <-time.After(3 * time.Second):
		return nil, errors.New("the pool is exhausted")
	}
	select {
	case conn := <-p.idle:
		return conn, nil
	default:
	}
	conn, err := dial("server")
	if err != nil && p.fixed {
		<-p.slots
	}
	return conn, err
}

func (p *pool) ping() error {
	conn, err := p.get()
	if err != nil {
		return err
	}
	defer func() { <-p.slots }()
	_ = conn.SetDeadline(time.Now().Add(3 * time.Second)) // if it fails, so does Write
	if _, err = conn.Write([]byte{1}); err == nil {
		_, err = io.ReadFull(conn, make([]byte, 1))
	}
	if err != nil {
		return errors.Join(err, conn.Close())
	}
	p.idle <- conn
	return nil
}

// Each failed dial costs a pool one slot for good. It has two, as in the report's example.
func poolSlotLeak(w *simtest.World, fixed bool) {
	serveTCP(w, "server", echo)
	served := expect(w, "each request is served", 3)
	w.Go("client", func(ctx context.Context, p *simtest.Process) error {
		connections := &pool{slots: make(chan struct{}, 2), idle: make(chan net.Conn, 2), fixed: fixed}
		for ctx.Err() == nil && !served.finished() {
			if time.Sleep(time.Second); connections.ping() == nil {
				served.advance(p)
			}
		}
		return ctx.Err()
	})
}
