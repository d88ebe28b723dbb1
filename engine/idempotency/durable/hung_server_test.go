package durable_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/fencepost-sim/fencepost/engine/idempotency/durable"
)

// relay is a TCP proxy. Once silent is set, it drops replies but keeps connections open.
type relay struct {
	net.Listener
	silent atomic.Bool
	tasks  sync.WaitGroup
}

func newRelay(t *testing.T, server string) *relay {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &relay{Listener: listener}
	r.tasks.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			upstream, err := net.Dial("tcp", server)
			if err != nil {
				t.Error(err)
				return
			}
			r.tasks.Go(func() {
				_, _ = io.Copy(upstream, client)
				_ = upstream.Close()
			})
			r.tasks.Go(func() {
				_, _ = io.Copy(muted{client, r}, upstream)
				_ = client.Close()
			})
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		r.tasks.Wait()
	})
	return r
}

type muted struct {
	io.Writer
	relay *relay
}

func (m muted) Write(p []byte) (int, error) {
	if m.relay.silent.Load() {
		return len(p), nil
	}
	return m.Writer.Write(p)
}

// The caller has no deadline, so ROLLBACK needs its own.
func testSilentServer(t *testing.T, connection string) {
	address, err := pgxpool.ParseConfig(connection)
	if err != nil {
		t.Fatal(err)
	}
	r := newRelay(t, net.JoinHostPort(address.ConnConfig.Host, strconv.Itoa(int(address.ConnConfig.Port))))
	whole, err := url.Parse(connection)
	if err != nil {
		t.Fatal(err)
	}
	whole.Host = r.Addr().String()
	pool, err := pgxpool.New(t.Context(), whole.String())
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	x, err := durable.NewPgxExecutor(pool, durable.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := x.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	failure := errors.New("no luck")
	_, err = x.Consume(context.Background(), durable.Event{ID: "silence", Topic: "orders"}, func(context.Context, pgx.Tx) error {
		r.silent.Store(true)
		return failure
	})
	if !errors.Is(err, failure) {
		t.Errorf("got %v", err)
	}
}
