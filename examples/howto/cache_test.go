//go:build fencepost_integration

package howto

import (
	"context"
	"fmt"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/linearizable"
)

func TestTheCacheIsLinearizable(t *testing.T) {
	t.Setenv("FENCEPOST_BUDGET", "3s")
	simtest.Check(t, simtest.Options{}, func(w *simtest.World) {
		history := linearizable.NewRegisters[string](w, "the cache is linearizable")
		w.NoLeaks()
		w.Go("app", func(ctx context.Context, p *simtest.Process) error {
			cache := NewCache(simtest.Setting(w, "shards", 16, 1))
			life := fmt.Sprint("life-", p.Life(), "/") // a crash empties the cache
			return p.Run(ctx, simtest.Workload{
				Ops: map[string]simtest.Op{
					"set": func(ctx context.Context, d *simtest.Draw) error {
						key, value := life+d.Key(), d.Value()
						return history.Write(p, key, value, func() error { return cache.Set(ctx, key, value) })
					},
					"get": func(ctx context.Context, d *simtest.Draw) error {
						key := life + d.Key()
						_, err := history.Read(p, key, func() (string, error) { return cache.Get(ctx, key) })
						return err
					},
				},
				Close: cache.Close,
			})
		})
	})
}
