// Package user has failing tests with awkward names, for a module of their own.
package user

import (
	"context"
	"errors"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

func TestNames(t *testing.T) {
	for _, name := range []string{"retry (twice)", "doesn't charge $1", "заказ [1+1]"} {
		t.Run(name, func(t *testing.T) {
			t.Log("connected")
			t.Error("charged twice")
			t.Log("disconnected")
		})
	}
}

func TestRestart(t *testing.T) {
	simtest.Check(t, simtest.Options{Runs: simtest.NoRuns}, func(w *simtest.World) {
		starts := 0
		w.Go(`worker "№ 1"`, func(ctx context.Context, p *simtest.Process) error {
			starts++
			_, err := simmongo.Database(p).Collection("charges").InsertOne(ctx, map[string]int{"cents": 1})
			return err
		})
		w.Finally("one charge", func() error {
			if starts > 1 {
				return errors.New("charged twice")
			}
			return nil
		})
	})
}
