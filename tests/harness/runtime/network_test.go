//go:build fencepost_integration

package runtime

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	health "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

// protocol is an unmodified server and its client.
type protocol struct {
	serve func(charge func()) error
	call  func(ctx context.Context) error
}

// paymentWorld has a shop that retries until the bank responds. The fixed bank deduplicates
// requests.
func paymentWorld(over protocol, idempotent bool) func(*simtest.World) {
	return func(w *simtest.World) {
		var ledger sync.Mutex
		charges, paid := 0, false
		w.Until(func() bool { return paid })
		w.Finally("one charge", func() error {
			if charges != 1 {
				return fmt.Errorf("%d charges", charges)
			}
			return nil
		})
		w.Go("bank", func(context.Context, *simtest.Process) error {
			return over.serve(func() {
				ledger.Lock()
				defer ledger.Unlock()
				if charges == 0 || !idempotent {
					charges++
				}
			})
		})
		w.Go("shop", func(ctx context.Context, _ *simtest.Process) error {
			ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
			defer cancel()
			err := over.call(ctx)
			paid = err == nil
			return err
		})
	}
}

var packageClient = &http.Client{Transport: &http.Transport{}}

func post(ctx context.Context, client *http.Client, url string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, nil)
	if err != nil {
		return "", err
	}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

var overHTTP = protocol{
	serve: func(charge func()) error {
		http.HandleFunc("POST /charge", func(http.ResponseWriter, *http.Request) { charge() })
		return http.ListenAndServe(":8080", nil)
	},
	call: func(ctx context.Context) error {
		_, err := post(ctx, packageClient, "http://bank:8080/charge")
		return err
	},
}

func TestHTTPBetweenProcesses(t *testing.T) {
	twins.Check(t, "one charge", paymentWorld(overHTTP, false), paymentWorld(overHTTP, true))
}

func TestADelayedRequestArrivesAfterItsSenderGaveUp(t *testing.T) {
	twins.NeedRuntime(t)
	for _, kind := range []string{"stall", "partition"} {
		plan := "fault " + kind + " process=shop point=net.send.bank position=before span=20s"
		report, err := simtest.Explore(simtest.Options{Plan: plan}, paymentWorld(overHTTP, false))
		if err != nil || len(report.Failures) != 1 {
			t.Fatalf("%s: %v, %v", kind, report, err)
		}
		contains(t, simtest.Describe(&report.Failures[0]), "2 charges", "send to bank: POST /charge", "deadline exceeded")
	}
}

// bankService borrows a service that comes with gRPC, so that the test needs no generated code.
type bankService struct {
	health.UnimplementedHealthServer
	charge func()
}

func (b bankService) Check(context.Context, *health.HealthCheckRequest) (*health.HealthCheckResponse, error) {
	b.charge()
	return &health.HealthCheckResponse{}, nil
}

func TestGRPCBetweenProcesses(t *testing.T) {
	overGRPC := protocol{
		serve: func(charge func()) error {
			listener, err := net.Listen("tcp", ":9000")
			if err != nil {
				return err
			}
			server := grpc.NewServer()
			health.RegisterHealthServer(server, bankService{charge: charge})
			return server.Serve(listener)
		},
		call: func(ctx context.Context) error {
			conn, err := grpc.NewClient("bank:9000", grpc.WithTransportCredentials(insecure.NewCredentials()))
			if err != nil {
				return err
			}
			defer conn.Close()
			_, err = health.NewHealthClient(conn).Check(ctx, &health.HealthCheckRequest{})
			return err
		},
	}
	twins.Check(t, "one charge", paymentWorld(overGRPC, false), paymentWorld(overGRPC, true))
}

func TestTheTestsOwnServersAreReachable(t *testing.T) {
	responses := ""
	runPlan(t, "", func(w *simtest.World) {
		hello := http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) { fmt.Fprint(out, "hello ") })
		secure := httptest.NewTLSServer(hello)
		t.Cleanup(secure.Close)
		w.Serve("bank.example", hello)
		w.Go("a", func(ctx context.Context, _ *simtest.Process) error {
			first, err1 := post(ctx, http.DefaultClient, "https://bank.example/")
			second, err2 := post(ctx, secure.Client(), secure.URL)
			responses = fmt.Sprint(first, second, errors.Join(err1, err2))
			return nil
		})
	})
	contains(t, responses, "hello hello <nil>")
}

func TestNothingLeadsToTheRealNetwork(t *testing.T) {
	outside := httptest.NewServer(nil)
	defer outside.Close()
	address := outside.Listener.Addr().(*net.TCPAddr)
	runPlan(t, "", oneProcess(func(context.Context, *simtest.Process, *simtest.Wrong) error {
		_, byPort := net.Dial("tcp", address.String())
		_, bySocket := net.DialTCP("tcp", nil, address)
		_, byName := net.Dial("tcp", "nowhere.invalid:80")
		contains(t, fmt.Sprint(byPort), "dial another process by its name")
		contains(t, fmt.Sprint(bySocket), "dial another process by its name")
		contains(t, fmt.Sprint(byName), "no such host in the simulated network, which has: localhost, a")
		return nil
	}))
}

func TestAPanicOfAnHTTPHandlerIsAFinding(t *testing.T) {
	broken := overHTTP
	broken.serve = func(func()) error { return overHTTP.serve(func() { panic("no ledger") }) }
	contains(t, twins.Fails(t, "no process panics", paymentWorld(broken, true)), "HTTP handler of bank", "no ledger")
}

func TestAHandlerThatHasSentItsErrorMayPanicToHangUp(t *testing.T) {
	twins.NeedRuntime(t)
	for _, flushes := range []bool{true, false} {
		refusing := overHTTP
		refusing.serve = func(func()) error {
			return http.ListenAndServe(":8080", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if http.Error(w, "stopping", http.StatusInternalServerError); flushes {
					w.(http.Flusher).Flush()
				}
				panic(errors.New("stopping"))
			}))
		}
		report, err := simtest.Explore(simtest.Options{Plan: "\n", Limit: 10 * time.Second}, paymentWorld(refusing, true))
		if err != nil || strings.Contains(fmt.Sprint(report.Failures), "no process panics") == flushes {
			t.Errorf("flushes %t: %v, %v", flushes, report.Failures, err)
		}
	}
}

func TestOneReadMayReturnPartOfAWrite(t *testing.T) {
	framing := func(read func(io.Reader, []byte) (int, error)) func(*simtest.World) {
		return func(w *simtest.World) {
			oneProcess(func(_ context.Context, p *simtest.Process, wrong *simtest.Wrong) error {
				conn, err := net.Dial("tcp", "greeter:7")
				if err != nil {
					return err
				}
				if n, err := read(conn, make([]byte, 5)); err == nil && n < 5 {
					wrong.Saw(p, "half a message")
				}
				return nil
			})(w)
			w.Go("greeter", func(context.Context, *simtest.Process) error {
				listener, err := net.Listen("tcp", ":7")
				for err == nil {
					var conn net.Conn
					if conn, err = listener.Accept(); err == nil {
						_, err = io.WriteString(conn, "hello")
					}
				}
				return err
			})
		}
	}
	twins.Check(t, "something wrong", framing(io.Reader.Read), framing(io.ReadFull))
}

// On Linux, the reset that fails a write also ends a read.
func TestAReadDoesNotOutlastTheResetOfItsConnection(t *testing.T) {
	blocked := time.Duration(-1)
	runPlan(t, "fault stall process=server point=net.send.client position=before occurrence=1 span=45s", func(w *simtest.World) {
		w.Go("server", func(context.Context, *simtest.Process) error {
			listener, err := net.Listen("tcp", ":7")
			if err != nil {
				return err
			}
			conn, err := listener.Accept()
			if err != nil {
				return err
			}
			_, err = conn.Write([]byte("hello"))
			return errors.Join(err, conn.Close())
		})
		w.Go("client", func(context.Context, *simtest.Process) error {
			time.Sleep(time.Second)
			conn, err := net.Dial("tcp", "server:7")
			if err != nil {
				return err
			}
			for ; err == nil; _, err = conn.Write([]byte("ping")) {
				time.Sleep(time.Second)
			}
			failed := time.Now()
			_, _ = io.Copy(io.Discard, conn) // it may end with the reset
			blocked = time.Since(failed)
			return nil
		})
	})
	if blocked < 0 || blocked > time.Second {
		t.Errorf("after the failed write, the read has blocked for %v", blocked)
	}
}
