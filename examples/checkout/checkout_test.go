//go:build fencepost_integration

package checkout

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

func TestMain(m *testing.M) { simtest.Main(m) }

const invariant = "an order is charged once"

func world(checkoutArgs ...string) func(*simtest.World) {
	return func(w *simtest.World) {
		store := simredis.New(w, simredis.Options{})
		w.Exec("ledger", simtest.Program{
			Package: "github.com/fencepost-sim/fencepost/examples/checkout/cmd/ledger",
			Env:     []string{"REDIS_ADDR=" + store.Addr()},
		})
		w.Exec("checkout", simtest.Program{
			Package: "github.com/fencepost-sim/fencepost/examples/checkout/cmd/checkout",
			Args:    checkoutArgs,
			Env:     []string{"LEDGER_URL=http://ledger:8080"},
		})
		paid := false
		w.Go("customer", func(ctx context.Context, _ *simtest.Process) error {
			client := http.Client{Timeout: 10 * time.Second}
			for !paid && ctx.Err() == nil {
				time.Sleep(time.Second)
				if response, err := client.Post("http://checkout:8080/orders/7", "", nil); err == nil {
					paid = response.StatusCode == http.StatusOK
					response.Body.Close()
				}
			}
			return nil
		})
		w.Until(func() bool { return paid })
		w.Finally(invariant, func() error {
			if charges, _ := store.Members("charges"); len(charges) != 1 {
				return fmt.Errorf("the ledger has the charges %v", charges)
			}
			return nil
		})
	}
}

// In your own test, use simtest.Check.
func TestKeysInMemoryDoNotSurviveACrash(t *testing.T) {
	found := twins.Fails(t, invariant, world())
	for _, want := range []string{"process=checkout", "restarts (incarnation 2)", "│ 2026/01/01 00:00:01 charging order 7"} {
		if !strings.Contains(found, want) {
			t.Errorf("the failure lacks %q", want)
		}
	}
	t.Log(found)
	twins.Passes(t, world("-stable-keys"))
}
