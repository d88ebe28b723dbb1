//go:build fencepost_integration

package runtime

// Publicly reported bugs with half-open connections, reimplemented from their descriptions.

import (
	"context"
	"io"
	"log"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

// livenessWorld has a client whose work must finish within ten minutes, despite faults.
func livenessWorld(serve func(net.Listener) error, work func(context.Context) error) func(*simtest.World) {
	return func(w *simtest.World) {
		hang, done := w.Never("a hang"), false
		w.Until(func() bool { return done })
		w.Go("server", func(context.Context, *simtest.Process) error {
			listener, err := net.Listen("tcp", ":80")
			if err != nil {
				return err
			}
			return serve(listener)
		})
		w.Go("client", func(ctx context.Context, p *simtest.Process) error {
			defer time.AfterFunc(10*time.Minute, func() { hang.Saw(p, "no progress") }).Stop()
			err := work(ctx)
			done = err == nil
			return err
		})
	}
}

// github.com/andreykaipov/goobs/pull/256
func TestAWriteWithoutADeadlineHangs(t *testing.T) {
	discard := func(listener net.Listener) error {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return err
			}
			go io.Copy(io.Discard, conn)
		}
	}
	frame := make([]byte, 512<<10)
	upload := func(fixed bool) func(context.Context) error {
		return func(context.Context) error {
			conn, err := net.DialTimeout("tcp", "server:80", 10*time.Second)
			for i := 0; i < 4 && err == nil; i++ {
				if fixed {
					_ = conn.SetWriteDeadline(time.Now().Add(10 * time.Second)) // Write fails too
				}
				_, err = conn.Write(frame)
			}
			return err
		}
	}
	twins.Check(t, "a hang", livenessWorld(discard, upload(false)), livenessWorld(discard, upload(true)))
}

// github.com/connectrpc/connect-go/issues/829
func TestRetriesReuseADeadHTTP2Connection(t *testing.T) {
	var http2 http.Protocols
	http2.SetUnencryptedHTTP2(true)
	serve := func(listener net.Listener) error {
		return (&http.Server{Protocols: &http2, ErrorLog: log.New(io.Discard, "", 0)}).Serve(listener)
	}
	call := func(ping time.Duration) func(context.Context) error {
		return func(ctx context.Context) error {
			transport := &http.Transport{Protocols: &http2, HTTP2: &http.HTTP2Config{SendPingTimeout: ping}}
			client := &http.Client{Transport: transport, Timeout: time.Minute}
			for ; ctx.Err() == nil; time.Sleep(time.Second) {
				if _, err := post(ctx, client, "http://server/"); err == nil {
					return nil
				}
			}
			return ctx.Err()
		}
	}
	twins.Check(t, "a hang", livenessWorld(serve, call(0)), livenessWorld(serve, call(30*time.Second)))
}
