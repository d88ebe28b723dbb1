package pay

import (
	"context"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

func TestMain(m *testing.M) { simtest.Main(m) }

func TestCharges(t *testing.T) {
	simtest.Check(t, simtest.Options{Plan: "schedule listed"}, func(w *simtest.World) {
		simredis.New(w, simredis.Options{}) // fails without the deterministic runtime
		charges := w.AtLeastOnce("the order is charged", "order")
		w.Go("worker", func(ctx context.Context, p *simtest.Process) error {
			Charge(func() { charges.Did(p, "order") })
			return simmongo.Client(p).Ping(ctx, nil)
		})
	})
}
