//go:build fencepost_integration

package search

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
)

type ops = map[string]simtest.Op

var idleOps = ops{"get": func(context.Context, *simtest.Draw) error { return nil }}

// servedIn has a correct server that needs so long for each request.
func servedIn(work time.Duration) func(*simtest.World) {
	return func(w *simtest.World) {
		w.Go("server", func(ctx context.Context, p *simtest.Process) error {
			listener, err := net.Listen("tcp", ":80")
			if err != nil {
				return err
			}
			server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) { time.Sleep(work) })}
			go server.Serve(listener)
			p.Wait(ctx)
			return server.Close()
		})
		w.Client("client", func(ctx context.Context, p *simtest.Process) error {
			time.Sleep(time.Second)
			return p.Run(ctx, simtest.Workload{Ops: ops{"get": func(context.Context, *simtest.Draw) error {
				return map[bool]error{false: errFailed}[post("server/") == http.StatusOK]
			}}})
		})
	}
}

func TestTheVerdictsOfAWorkload(t *testing.T) {
	const get, closing = "op get process=app\n", "op Close process=app\n"
	is := func(want error) func(error) bool { return func(err error) bool { return errors.Is(err, want) } }
	with := func(load simtest.Workload) func(*simtest.World) {
		if load.Ops == nil {
			load.Ops = idleOps
		}
		return running(func(*simtest.World) simtest.Workload { return load })
	}
	closes := func(err error) func() error { return func() error { return err } }
	waits := ops{"get": func(ctx context.Context, _ *simtest.Draw) error { <-ctx.Done(); return ctx.Err() }}
	hangs := func(context.Context) error {
		for {
			time.Sleep(time.Minute)
		}
	}
	for name, c := range map[string]struct {
		world      func(*simtest.World)
		plan, want string
		limit      time.Duration
	}{
		"a fault fires after healing": {world: servedIn(0), plan: `
			fault freeze process=server point=net.send.client position=unanswered span=1ms
			fault set-clock process=server point=net.send.client position=after span=-1ms
			op get process=client`},
		"slow calls outlast the usual limit": {world: servedIn(25 * time.Second), plan: strings.Repeat("op get process=client\n", 32)},
		"Expected does not excuse Healed": {want: "Healed", plan: get,
			world: with(simtest.Workload{Expected: is(errFailed), Healed: func(context.Context) error { return errFailed }})},
		"Healed may wait": {plan: get,
			world: with(simtest.Workload{Healed: func(ctx context.Context) error { time.Sleep(9 * time.Minute); return ctx.Err() }})},
		"Healed may not hang":         {want: "Healed hangs", plan: get, world: with(simtest.Workload{Healed: hangs})},
		"nor within a short limit":    {want: "Healed hangs", plan: get, world: with(simtest.Workload{Healed: hangs}), limit: 3 * time.Minute},
		"a call waits after Close":    {want: "get hangs", plan: closing + get, world: with(simtest.Workload{Ops: waits, Close: closes(nil)})},
		"unless waiting is an answer": {plan: closing + get, world: with(simtest.Workload{Ops: waits, Close: closes(nil), Expected: is(context.DeadlineExceeded)})},
		"the last Close fails":        {want: "Close", plan: get, world: with(simtest.Workload{Close: closes(errFailed)})},
		"an early Close fails":        {want: "Close", plan: closing + get, world: with(simtest.Workload{Close: closes(errFailed)})},
		"Close gives an answer":       {plan: get, world: with(simtest.Workload{Close: closes(errFailed), Expected: is(errFailed)})},
		"Close reports a context":     {plan: "op get process=app context=cancelled", world: with(simtest.Workload{Close: closes(context.Canceled)})},
		"Close reports a fault": {world: with(simtest.Workload{Close: closes(errFailed)}),
			plan: "fault freeze process=app point=time.1s span=1s\nop get process=app idle=2m"},
	} {
		report := explore(t, simtest.Options{Plan: c.plan, Limit: c.limit}, c.world)
		if got := strings.Join(subjects(report), ","); got != c.want || c.want == "" && len(report.Failures)+len(report.NotTriggered) > 0 {
			t.Errorf("%s: got %q, want %q: %v %v", name, got, c.want, report.Failures, report.NotTriggered)
		}
	}
}

func TestLatencyIsNoExcuseInAnInvariant(t *testing.T) {
	for plan, excuses := range map[string]bool{
		"fault latency process=app point=process.start span=100ms": false,
		"fault stall process=app point=http.api span=100ms":        true,
	} {
		report := explore(t, simtest.Options{Plan: plan}, func(w *simtest.World) {
			w.Serve("api", http.NotFoundHandler())
			w.Go("app", func(context.Context, *simtest.Process) error { post("api"); return nil })
			w.Finally("LastFault tells", func() error {
				if w.Now() == 0 || w.LastFault() > 0 != excuses {
					return fmt.Errorf("it is %v at %v", w.LastFault(), w.Now())
				}
				return nil
			})
		})
		if len(report.Failures) > 0 {
			t.Errorf("%s: %v", plan, report.Failures[0].Violation)
		}
	}
}
