//go:build fencepost_integration

package redisstore_test

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redisstore"
	"github.com/fencepost-sim/fencepost/internal/testutil/testserver"
)

// BenchmarkOverhead times a PING, a first call of an empty function, and its replay in one loop, so
// that noise affects all three alike. "pings" is the median call's time in median PINGs.
func BenchmarkOverhead(b *testing.B) {
	client := testserver.RedisClient(b, testserver.Redis(b))
	guard, err := redisstore.Init(b.Context(), client, "svc", idempotency.Config{DisableSweeper: true})
	if err != nil {
		b.Fatal(err)
	}
	defer guard.Shutdown(context.Background())
	runs := 0
	call := func() error {
		op := idempotency.Op{Key: idempotency.Key("req:" + strconv.Itoa(runs/2)), Fingerprint: "c1:a"}
		_, outcome, err := once.Do(b.Context(), guard, op, once.JSON[int](), func(context.Context) (int, error) { return 1, nil })
		if replay := runs%2 == 1; err == nil && outcome.Replayed != replay {
			b.Fatalf("call %d: %+v", runs, outcome)
		}
		runs++
		return err
	}
	steps := []func() error{func() error { return client.Ping(b.Context()).Err() }, call, call}
	spans := make([][]time.Duration, len(steps))
	for b.Loop() {
		for i, step := range steps {
			began := time.Now()
			if err := step(); err != nil {
				b.Fatal(err)
			}
			spans[i] = append(spans[i], time.Since(began))
		}
	}
	medians := make([]float64, len(spans))
	for i, times := range spans {
		slices.Sort(times)
		medians[i] = float64(times[len(times)/2])
	}
	b.ReportMetric(medians[0], "ns/ping")
	b.ReportMetric(medians[1]/medians[0], "pings/first-call")
	b.ReportMetric(medians[2]/medians[0], "pings/replay")
}
