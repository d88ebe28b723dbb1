//go:build fencepost_integration

package runtime

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
)

// BenchmarkRuns measures one plan on all cores. Pair it with a run under FENCEPOST_OVERLAY=off.
func BenchmarkRuns(b *testing.B) {
	options := simtest.Options{
		Plan: "fault crash process=a point=driver.update position=unanswered span=5s", Limit: time.Minute,
	}
	b.RunParallel(func(next *testing.PB) {
		for next.Next() {
			if report, err := simtest.Explore(options, skewWorld(skewByServerClock)); err != nil || len(report.Failures) > 0 {
				b.Error(report, err)
			}
		}
	})
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "runs/s")
}

func hundredRequests(w *simtest.World) {
	answered := 0
	w.Until(func() bool { return answered == 100 })
	w.Finally("every request is answered", func() error {
		if answered < 100 {
			return fmt.Errorf("%d are", answered)
		}
		return nil
	})
	w.Go("server", func(ctx context.Context, _ *simtest.Process) error {
		server := &http.Server{Addr: ":80", Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
		context.AfterFunc(ctx, func() { server.Close() })
		return server.ListenAndServe()
	})
	w.Go("client", func(ctx context.Context, _ *simtest.Process) error {
		for client := new(http.Client); answered < 100; answered++ {
			if _, err := post(ctx, client, "http://server/"); err != nil {
				return err
			}
		}
		return nil
	})
}

// BenchmarkRequests measures a run of 100 HTTP requests between two processes, on one core.
func BenchmarkRequests(b *testing.B) {
	for b.Loop() {
		if report, err := simtest.Explore(simtest.Options{Plan: "\n"}, hundredRequests); err != nil || len(report.Failures) > 0 {
			b.Fatal(report, err)
		}
	}
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "runs/s")
}

// BenchmarkSearch measures the runs of a search on all cores. Pair it with a run under -race.
func BenchmarkSearch(b *testing.B) {
	for name, build := range map[string]func(*simtest.World){"MongoDB": skewWorld(skewByServerClock), "HTTP": hundredRequests} {
		b.Run(name, func(b *testing.B) {
			runs := 0
			for b.Loop() {
				report, err := simtest.Explore(simtest.Options{Runs: 50, Budget: time.Hour}, build)
				if err != nil || len(report.Failures) > 0 {
					b.Fatal(report, err)
				}
				runs += report.Runs
			}
			b.ReportMetric(float64(runs)/b.Elapsed().Seconds(), "runs/s")
		})
	}
}
