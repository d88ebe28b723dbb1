//go:build fencepost_integration

package stores

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

func TestNoURLNeedsItsQueryToAvoidARealServer(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{})
	var addresses []string
	_, err := simtest.Explore(simtest.Options{Plan: "\n"}, func(w *simtest.World) {
		addresses = []string{server.In(w).URL(), simredis.New(w, simredis.Options{}).URL()}
		w.Go("a", func(_ context.Context, p *simtest.Process) error {
			addresses = append(addresses, simmongo.URI(p))
			return nil
		})
	})
	if err != nil || len(addresses) != 3 {
		t.Fatal(addresses, err)
	}
	for _, address := range addresses {
		parsed, err := url.Parse(address)
		if err != nil || !strings.HasSuffix(parsed.Hostname(), ".invalid") && !strings.HasSuffix(parsed.Hostname(), ".sock") {
			t.Errorf("%s could name a real host: %v", address, err)
		}
	}
}

func TestACheckCannotReachTheRealServerAtAStoresAddress(t *testing.T) {
	twins.NeedRuntime(t)
	decoy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer decoy.Close()
	var inProcess, inCheck error
	_, err = simtest.Explore(simtest.Options{Plan: "\n"}, func(w *simtest.World) {
		cache := simredis.New(w, simredis.Options{Addr: decoy.Addr().String()})
		w.Go("a", func(context.Context, *simtest.Process) error {
			_, inProcess = net.Dial("tcp", cache.Addr())
			return nil
		})
		w.Finally("dials", func() error {
			_, inCheck = net.Dial("tcp", cache.Addr())
			return nil
		})
	})
	if err != nil || inProcess != nil || !strings.Contains(fmt.Sprint(inCheck), "would reach a real server") {
		t.Errorf("%v; in a process: %v; in a check: %v", err, inProcess, inCheck)
	}
}
