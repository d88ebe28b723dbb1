//go:build fencepost_integration

package runtime

// Bugs that need a fault while their process makes no call, or late in a connection.

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

// drainWorld has a server that shuts down on SIGTERM. ListenAndServe returns as soon as Shutdown
// is called, and the faulty twin exits then.
func drainWorld(fixed bool) func(*simtest.World) {
	return func(w *simtest.World) {
		abandoned, answered := w.Never("an orderly exit abandons a request"), false
		w.Until(func() bool { return answered })
		w.Go("server", func(ctx context.Context, p *simtest.Process) error {
			var inFlight atomic.Int32
			server := &http.Server{Addr: ":80", Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
				inFlight.Add(1)
				time.Sleep(2 * time.Second)
				inFlight.Add(-1)
			})}
			drained := make(chan error, 1)
			context.AfterFunc(ctx, func() { drained <- server.Shutdown(context.Background()) })
			err := server.ListenAndServe()
			if !errors.Is(err, http.ErrServerClosed) {
				return err
			}
			if err = nil; fixed {
				err = <-drained
			}
			if inFlight.Load() > 0 {
				abandoned.Saw(p, "a handler that is still running")
			}
			return err
		})
		w.Go("client", func(ctx context.Context, _ *simtest.Process) error {
			time.Sleep(time.Second)
			_, err := post(ctx, &http.Client{Timeout: 10 * time.Second}, "http://server/")
			answered = err == nil
			return err
		})
	}
}

func TestAServerExitsBeforeItHasDrained(t *testing.T) {
	twins.Check(t, "an orderly exit", drainWorld(false), drainWorld(true))
}

// failsBy searches with one kind of fault, and returns the first failure, shrunk.
func failsBy(t *testing.T, kind faults.Kind, build func(*simtest.World)) *simtest.Failure {
	t.Helper()
	twins.NeedRuntime(t)
	options := simtest.Options{Runs: simtest.NoRuns, Budget: time.Hour}
	for _, entry := range slices.Concat(faults.Catalogue, faults.UserCode) {
		if entry.Kind != kind {
			options.Without = append(options.Without, entry.Kind)
		}
	}
	report, err := simtest.Explore(options, build)
	if err != nil || len(report.Failures) == 0 {
		t.Fatal(err, report)
	}
	return report.Failures[0].Shrink()
}

func TestSIGTERMAloneFindsAServerThatDoesNotDrain(t *testing.T) {
	fault := failsBy(t, faults.Terminate, drainWorld(false)).Outcome.Plan.Faults[0]
	if !faultspec.Passive(fault.Point) {
		t.Errorf("the signal must arrive between the request and its answer: %s", fault)
	}
}

// sessions knows the connection of the one subscriber. When a connection ends, the faulty twin
// forgets the subscriber even if it has reconnected meanwhile.
type sessions struct {
	mutex   sync.Mutex
	current int // the number of a connection, or 0
	fixed   bool
}

func (s *sessions) serve(conn net.Conn, number int) {
	defer conn.Close()
	subscribed := false
	for lines := bufio.NewScanner(conn); conn.SetDeadline(time.Now().Add(20*time.Second)) == nil && lines.Scan(); {
		s.mutex.Lock()
		if lines.Text() == "subscribe" {
			subscribed, s.current = true, max(s.current, number)
		}
		known := !subscribed || s.current != 0
		s.mutex.Unlock()
		fmt.Fprintln(conn, known)
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.current == number || subscribed && !s.fixed {
		s.current = 0
	}
}

// subscribe logs in and pings for half a minute. It reports whether the server knew it throughout.
func subscribe() (known bool, err error) {
	conn, err := net.DialTimeout("tcp", "server:80", 5*time.Second)
	if err != nil {
		return true, err
	}
	defer conn.Close()
	replies := bufio.NewReader(conn)
	for _, request := range strings.Fields("hello login subscribe ping ping ping") {
		if request == "ping" {
			time.Sleep(10 * time.Second)
		}
		_ = conn.SetDeadline(time.Now().Add(5 * time.Second)) // the read fails too
		fmt.Fprintln(conn, request)
		if reply, err := replies.ReadString('\n'); err != nil || reply != "true\n" {
			return err != nil, err
		}
	}
	return true, nil
}

func sessionWorld(fixed bool) func(*simtest.World) {
	return func(w *simtest.World) {
		forgotten, done := w.Never("a connected subscriber is forgotten"), false
		w.Until(func() bool { return done })
		w.Go("server", func(ctx context.Context, _ *simtest.Process) error {
			listener, err := net.Listen("tcp", ":80")
			if err != nil {
				return err
			}
			context.AfterFunc(ctx, func() { listener.Close() })
			for s, number := (&sessions{fixed: fixed}), 1; ; number++ {
				conn, err := listener.Accept()
				if err != nil {
					return err
				}
				go s.serve(conn, number)
			}
		})
		w.Go("client", func(_ context.Context, p *simtest.Process) error {
			known, err := subscribe()
			if done = err == nil; !known {
				forgotten.Saw(p, "that the server does not know it")
			}
			return err
		})
	}
}

func TestAnOldConnectionUnregistersTheNewOne(t *testing.T) {
	twins.Check(t, "a connected subscriber", sessionWorld(false), sessionWorld(true))
}

func TestHalfOpenIsTriedInMidStream(t *testing.T) {
	if fault := failsBy(t, faults.HalfOpen, sessionWorld(false)).Outcome.Plan.Faults[0]; fault.Occurrence <= 2 {
		t.Errorf("the handshake cannot trigger this bug: %s", fault)
	}
}

func TestFaultsFireOnReceiptAndInASleep(t *testing.T) {
	const receipt = "process=server point=net.receive.client occurrence=2 "
	for plan, want := range map[string]string{
		"crash " + receipt + "position=before":          "a at 1s",
		"crash " + receipt + "position=after":           "a at 1s, b at 2s",
		"freeze " + receipt + "span=5s":                 "a at 1s, b at 7s, c at 7s",
		"crash process=server point=time.2.5s":          "a at 1s, b at 2s",
		"crash process=client point=time.1500ms":        "a at 1s",
		"freeze process=client point=time.1.5s span=3s": "a at 1s, b at 4.5s, c at 5.5s",

		"stall process=client point=net.send.server occurrence=2 span=500ms\n" +
			"freeze " + receipt + "span=5s": "a at 1s, b at 7.5s, c at 7.5s",
		"stall process=client point=net.send.server occurrence=2 span=500ms\n" +
			"crash " + receipt + "position=after": "a at 1s, b at 2.5s",
	} {
		var read []string
		runPlan(t, plan, func(w *simtest.World) {
			began := time.Now()
			w.Go("server", func(context.Context, *simtest.Process) error {
				listener, _ := net.Listen("tcp", ":80") // the port is free
				conn, err := listener.Accept()
				for letter := make([]byte, 1); err == nil; {
					if _, err = io.ReadFull(conn, letter); err == nil {
						read = append(read, fmt.Sprintf("%s at %v", letter, time.Since(began).Round(100*time.Millisecond)))
					}
				}
				return nil
			})
			w.Go("client", func(context.Context, *simtest.Process) error {
				conn, err := net.Dial("tcp", "server:80")
				for i := 0; i < 3 && err == nil; i++ {
					time.Sleep(time.Second)
					_, err = conn.Write([]byte{"abc"[i]})
				}
				return nil
			})
		})
		if got := strings.Join(read, ", "); got != want {
			t.Errorf("%s:\nthe server read %s, want %s", plan, got, want)
		}
	}
}

func TestAFaultThatNeedsACallHasNoEffectBetweenCalls(t *testing.T) {
	twins.NeedRuntime(t)
	plan := "stall point=time.1s span=1s\nlose-request point=time.1s\ncrash point=time.1h"
	report, err := simtest.Explore(simtest.Options{Plan: plan}, oneProcess(
		func(context.Context, *simtest.Process, *simtest.Wrong) error {
			time.Sleep(2 * time.Second)
			return nil
		}))
	if err != nil || len(report.Ineffective) != 2 || len(report.NotTriggered) != 1 {
		t.Errorf("%v, %+v", err, report)
	}
}
