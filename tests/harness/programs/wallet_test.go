//go:build fencepost_integration

package programs

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
	"github.com/fencepost-sim/fencepost/tests/harness/programs/internal/wallet"
)

func TestMain(m *testing.M) { simtest.Main(m) }

// request tries the hosts in turn until one answers.
func request(ctx context.Context, method, path string, hosts ...string) string {
	client := http.Client{Timeout: 5 * time.Second}
	for i := 0; ctx.Err() == nil; i++ {
		time.Sleep(time.Second)
		r, _ := http.NewRequest(method, "http://"+hosts[i%len(hosts)]+path, nil)
		if response, err := client.Do(r); err == nil {
			body, err := io.ReadAll(response.Body)
			if response.Body.Close(); err == nil && response.StatusCode == http.StatusOK {
				return string(body)
			}
		}
	}
	return ""
}

// wallets runs a replica on each host, and a client that deposits once and then reads the balance.
func wallets(fixed, readFirst bool, hosts ...string) func(*simtest.World) {
	return func(w *simtest.World) {
		store := simredis.New(w, simredis.Options{})
		for _, host := range hosts {
			w.Exec(host, simtest.Program{
				Package: "github.com/fencepost-sim/fencepost/tests/harness/programs/internal/cmd/wallet",
				Args:    []string{fmt.Sprint("-fixed=", fixed)}, Env: []string{"REDIS_ADDR=" + store.Addr()},
			})
		}
		wrong, done, last := w.Never("the balance is wrong"), false, hosts[len(hosts)-1]
		w.Go("client", func(ctx context.Context, p *simtest.Process) error {
			if readFirst {
				request(ctx, "GET", "/balance", last)
			}
			request(ctx, "POST", "/deposit/k", hosts...)
			balance := request(ctx, "GET", "/balance", last)
			if done = balance != ""; done && balance != "1" {
				wrong.Saw(p, balance)
			}
			return nil
		})
		w.Until(func() bool { return done })
	}
}

func TestCrashLosesKeys(t *testing.T) {
	twins.Check(t, "the balance is wrong", wallets(false, false, "a"), wallets(true, false, "a"))
}

func TestReplicasHaveTheirOwnKeys(t *testing.T) {
	twins.Fails(t, "the balance is wrong", wallets(false, false, "a", "b"))
}

func TestReplicasHaveTheirOwnCache(t *testing.T) {
	twins.Check(t, "the balance is wrong", wallets(false, true, "a", "b"), wallets(true, true, "a", "b"))
}

// BenchmarkIsolation runs the same world with shared and with isolated variables. With no request
// it measures only the start of the processes. It reports the live heap after all runs.
func BenchmarkIsolation(b *testing.B) {
	twins.NeedRuntime(b)
	for _, requests := range []int{0, 100} {
		for _, isolate := range []bool{false, true} {
			b.Run(fmt.Sprintf("requests=%d/isolate=%t", requests, isolate), func(b *testing.B) {
				for b.Loop() {
					if _, err := simtest.Explore(simtest.Options{Plan: "\n", Isolate: isolate}, deposits(requests)); err != nil {
						b.Fatal(err)
					}
				}
				var memory runtime.MemStats
				runtime.GC()
				runtime.ReadMemStats(&memory)
				b.ReportMetric(float64(memory.HeapAlloc)/1e6, "live-MB")
			})
		}
	}
}

func deposits(requests int) func(*simtest.World) {
	return func(w *simtest.World) {
		store, done := simredis.New(w, simredis.Options{}), false
		w.Go("a", func(ctx context.Context, _ *simtest.Process) error {
			client := redis.NewClient(&redis.Options{Addr: store.Addr()})
			go wallet.Service{Redis: client, Entry: rand.Text}.Serve()
			<-ctx.Done()
			return nil
		})
		w.Go("client", func(ctx context.Context, _ *simtest.Process) error {
			for range requests {
				request(ctx, "POST", "/deposit/k", "a")
			}
			done = true
			return nil
		})
		w.Until(func() bool { return done })
	}
}
