//go:build fencepost_integration

package runtime

import (
	"context"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// dialing is a process that ignores the errors of dial, so that its test passes.
func dialing(dial func(p *simtest.Process)) func(*simtest.World) {
	return func(w *simtest.World) {
		w.Serve("bank.example", http.NotFoundHandler())
		simredis.New(w, simredis.Options{Addr: "cache:6379"})
		oneProcess(func(ctx context.Context, p *simtest.Process, _ *simtest.Wrong) error {
			dial(p)
			return write(ctx, p)
		})(w)
	}
}

func TestAnAddressThatTheWorldLacksIsNamed(t *testing.T) {
	twins.NeedRuntime(t)
	byAddress := func(address string) func(*simtest.Process) {
		return func(*simtest.Process) { net.Dial("tcp", address) }
	}
	for want, dial := range map[string]func(*simtest.Process){
		"mail.example,":   byAddress("mail.example:25"),
		"localhost:8125,": byAddress("localhost:8125"),
		"cache:6380 (cache listens on port 6379)": byAddress("cache:6380"),
		"post.example,": func(*simtest.Process) { net.LookupHost("post.example") },
		"shop.example,": func(p *simtest.Process) { p.HTTPClient().Get("http://shop.example:81") },
		"pager.example,": func(p *simtest.Process) {
			if p.Life() > 1 { // only in recovery
				http.Get("http://pager.example")
			}
		},
	} {
		for _, plan := range []string{"", "fault crash process=a point=driver.insert position=before span=1s"} {
			if plan != "" && strings.HasPrefix(want, "localhost") {
				continue // a fault may explain it
			}
			report, err := simtest.Explore(simtest.Options{Plan: plan, Runs: simtest.NoRuns, Budget: time.Hour}, dialing(dial))
			if err != nil || len(report.Failures) > 0 || !strings.HasPrefix(report.Warning, "a process dialed "+want) {
				t.Errorf("want %q with the plan %q, got %+v, %v", want, plan, report, err)
			}
		}
	}
}

func TestWaitingForAnOwnListenerIsNoUnknownAddress(t *testing.T) {
	twins.Passes(t, dialing(func(*simtest.Process) {
		net.Dial("tcp", "localhost:8080")
		if listener, err := net.Listen("tcp", ":8080"); err == nil {
			listener.Close()
		}
		net.Dial("tcp", "localhost:8080")
	}))
}

func TestAFailedLookupListsEveryHost(t *testing.T) {
	runPlan(t, "", dialing(func(*simtest.Process) {
		_, err := net.LookupHost("mail.example")
		contains(t, err.Error(), "which has: localhost, a, cache:6379, bank.example (for net/http)")
	}))
}
