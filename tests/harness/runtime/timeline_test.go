//go:build fencepost_integration

package runtime

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

func TestATimelineNamesGRPCCallsAndRefusedConnections(t *testing.T) {
	twins.NeedRuntime(t)
	report, err := simtest.Explore(simtest.Options{Plan: "\n"}, func(w *simtest.World) {
		done := false
		w.Until(func() bool { return done })
		w.Finally("the timeline is shown", func() error { return errors.New("always") })
		w.Go("bank", func(ctx context.Context, _ *simtest.Process) error {
			time.Sleep(100 * time.Millisecond)
			listener, err := net.Listen("tcp", ":9000")
			if err != nil {
				return err
			}
			server := grpc.NewServer()
			health.RegisterHealthServer(server, bankService{charge: func() {}})
			context.AfterFunc(ctx, server.Stop)
			return server.Serve(listener)
		})
		w.Go("shop", func(ctx context.Context, _ *simtest.Process) error {
			conn, err := grpc.NewClient("bank:9000", grpc.WithTransportCredentials(insecure.NewCredentials()))
			if err != nil {
				return err
			}
			client, ctx := health.NewHealthClient(conn), metadata.AppendToOutgoingContext(ctx, "authorization", "secret")
			for range 2 { // the second call's headers refer to the first's
				_, _ = client.Check(ctx, &health.HealthCheckRequest{Service: "secret"}, grpc.WaitForReady(true))
			}
			_ = conn.Invoke(ctx, "/grpc.health.v1.Health/Missing", &health.HealthCheckRequest{}, &health.HealthCheckResponse{})
			done = true
			return nil
		})
	})
	if err != nil || len(report.Failures) == 0 {
		t.Fatal(report, err)
	}
	text := simtest.Describe(&report.Failures[0])
	for part, times := range map[string]int{
		"connect to bank:9000 → refused":                      1,
		"connect to bank:9000 → sent":                         1,
		"send to bank: gRPC /grpc.health.v1.Health/Check":     2,
		"status OK of gRPC /grpc.health.v1.Health/Check":      2,
		"status Unimplemented of gRPC /grpc.health.v1.Health": 1,
		"secret": 0,
	} {
		if got := strings.Count(text, part); got != times {
			t.Errorf("%q occurs %d times, want %d", part, got, times)
		}
	}
	t.Log(text)
}

func TestATimelineShowsThatADialTimedOut(t *testing.T) {
	twins.NeedRuntime(t)
	const cut = "cut-link process=shop peers=bank point=process.start span=30s"
	report, err := simtest.Explore(simtest.Options{Plan: cut}, func(w *simtest.World) {
		unreached := w.Never("the bank is reached")
		w.Go("bank", func(ctx context.Context, p *simtest.Process) error {
			_, err := net.Listen("tcp", ":9000")
			p.Wait(ctx)
			return err
		})
		w.Go("shop", func(_ context.Context, p *simtest.Process) error {
			time.Sleep(time.Second)
			if _, err := net.DialTimeout("tcp", "bank:9000", 2*time.Second); err != nil {
				unreached.Saw(p, "an error")
			}
			return nil
		})
	})
	if err != nil || len(report.Failures) == 0 {
		t.Fatal(report, err)
	}
	text := simtest.Describe(&report.Failures[0])
	for outcome, times := range map[string]int{"no answer yet": 1, "timed out after 2s": 1, "sent": 0} {
		if got := strings.Count(text, "connect to bank:9000 → "+outcome); got != times {
			t.Errorf("%q occurs %d times, want %d:\n%s", outcome, got, times, text)
		}
	}
}
