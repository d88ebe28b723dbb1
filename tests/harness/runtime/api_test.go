//go:build fencepost_integration

package runtime

// Twins for the ways in which an outside API fails.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

// apiClient has one process, which calls an API until handle returns nil.
func apiClient(w *simtest.World, api http.HandlerFunc, handle func(*simtest.Process, *http.Response) error) {
	w.Serve("api.example", api)
	w.Go("client", func(_ context.Context, p *simtest.Process) error {
		response, err := http.Post("http://api.example/", "", nil)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		return handle(p, response)
	})
}

func TestARateLimitIsTakenForAPermanentError(t *testing.T) {
	needs(t, "the mail is sent", func(fixed bool) func(*simtest.World) {
		return func(w *simtest.World) {
			sent := w.AtLeastOnce("the mail is sent", "mail")
			apiClient(w, func(http.ResponseWriter, *http.Request) { sent.Did(nil, "mail") }, func(_ *simtest.Process, r *http.Response) error {
				if seconds, err := strconv.Atoi(r.Header.Get("Retry-After")); fixed && err == nil {
					time.Sleep(time.Duration(seconds) * time.Second)
					return errors.New(r.Status)
				} else if r.StatusCode >= 500 {
					return errors.New(r.Status)
				}
				return nil
			})
		}
	}, faults.RateLimit)
}

// The faulty client tells its customer that nothing was charged.
func TestAServerErrorIsTakenForARefusal(t *testing.T) {
	needs(t, "the customer is told the truth", func(fixed bool) func(*simtest.World) {
		return func(w *simtest.World) {
			lie, charged := w.Never("the customer is told the truth"), false
			apiClient(w, func(http.ResponseWriter, *http.Request) { charged = true }, func(p *simtest.Process, r *http.Response) error {
				if r.StatusCode == http.StatusInternalServerError && !fixed && charged {
					lie.Saw(p, "a charge that it reports as failed")
				}
				return nil
			})
		}
	}, faults.ServerError)
}

func TestATruncatedBodyIsTakenForTheWhole(t *testing.T) {
	needs(t, "the price is right", func(fixed bool) func(*simtest.World) {
		return func(w *simtest.World) {
			wrong := w.Never("the price is right")
			apiClient(w, func(out http.ResponseWriter, _ *http.Request) { fmt.Fprint(out, "1999") }, func(p *simtest.Process, r *http.Response) error {
				price, err := io.ReadAll(r.Body)
				if r.StatusCode != http.StatusOK || fixed && err != nil {
					return errors.Join(errors.New(r.Status), err)
				} else if string(price) != "1999" {
					wrong.Saw(p, string(price))
				}
				return nil
			})
		}
	}, faults.TruncateBody)
}

// grpcClient has one process, which calls a gRPC server of the test until handle returns nil.
func grpcClient(w *simtest.World, charge func(), handle func(error) error) {
	listener, err := net.Listen("tcp", "localhost:0")
	if err != nil {
		panic(err)
	}
	server := grpc.NewServer()
	health.RegisterHealthServer(server, bankService{charge: charge})
	go server.Serve(listener)
	w.Go("client", func(ctx context.Context, _ *simtest.Process) error {
		conn, err := grpc.NewClient("passthrough:///"+listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		_, err = health.NewHealthClient(conn).Check(ctx, &health.HealthCheckRequest{})
		return handle(err)
	})
}

func TestAnExhaustedQuotaIsTakenForAPermanentError(t *testing.T) {
	needs(t, "the order is charged", func(fixed bool) func(*simtest.World) {
		return func(w *simtest.World) {
			charged := w.AtLeastOnce("the order is charged", "order")
			grpcClient(w, func() { charged.Did(nil, "order") }, func(err error) error {
				if !fixed && status.Code(err) == codes.ResourceExhausted {
					return nil
				}
				return err
			})
		}
	}, faults.GRPCError)
}

func TestAGRPCErrorComesBeforeOrAfterTheEffect(t *testing.T) {
	twins.NeedRuntime(t)
	world := func(charges *int, got *codes.Code) func(*simtest.World) {
		return func(w *simtest.World) {
			grpcClient(w, func() { *charges++ }, func(err error) error {
				*got = status.Code(err)
				return nil
			})
		}
	}
	for position, wantCharges := range map[string]int{"before": 0, "unanswered": 1} {
		hits := 0
		for packet := 1; packet <= 4; packet++ { // one of them begins the call
			charges, got := 0, codes.OK
			plan := fmt.Sprintf("fault grpc-error point=net.send.localhost position=%s occurrence=%d count=13", position, packet)
			report, err := simtest.Explore(simtest.Options{Plan: plan}, world(&charges, &got))
			if err != nil {
				t.Fatal(err)
			}
			if len(report.Ineffective)+len(report.NotTriggered) == 0 {
				if hits++; got != codes.Internal || charges != wantCharges {
					t.Errorf("%s: %v after %d charges", plan, got, charges)
				}
			}
		}
		if hits != 1 {
			t.Errorf("%s: the fault acts at %d packets", position, hits)
		}
	}
}

var errNoAccount = status.Error(codes.NotFound, "no such account")

func TestIsolatedProcessesShareASentinelErrorOfGRPC(t *testing.T) {
	simtest.Check(t, simtest.Options{Isolate: true, Plan: "\n"}, func(w *simtest.World) {
		for _, name := range []string{"first", "second"} {
			w.Client(name, func(context.Context, *simtest.Process) error {
				received := status.ErrorProto(status.Convert(errNoAccount).Proto()) // as a server and its client do
				if !errors.Is(received, errNoAccount) {
					t.Errorf("%s has received %v", name, received)
				}
				return nil
			})
		}
	})
}
