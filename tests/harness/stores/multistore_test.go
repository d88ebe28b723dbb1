//go:build fencepost_integration

package stores

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// errorRecorder collects the errors of a check that is meant to fail.
type errorRecorder struct {
	testing.TB
	text string
}

func (f *errorRecorder) Error(args ...any) { f.text += fmt.Sprint(args...) }

func TestThreeStoresAndHTTPInOneReport(t *testing.T) {
	server, pages := twins.Postgres(t, simpostgres.Options{Schema: counterSchema}), t.TempDir()
	defer flag.Set("simtest.report", flag.Lookup("simtest.report").Value.String())
	must(0, flag.Set("simtest.report", pages))
	check := &errorRecorder{TB: t}
	plan := "fault crash process=a point=redis.incr position=after span=1s"
	world := func(w *simtest.World) {
		db, cache := server.In(w), simredis.New(w, simredis.Options{})
		counters := all(postgresCounter(db), redisCounter(cache.Addr()), mongoCounter(w))
		w.Serve("audit", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			db.Exec("insert into counter values (0)")
		}))
		w.Go("a", func(ctx context.Context, p *simtest.Process) error {
			for _, connect := range counters {
				connect(ctx, p)()
			}
			return must(http.Get("http://audit/")).Body.Close()
		})
		w.Finally("the stores agree", func() error {
			got := fmt.Sprintf("%v %s %v", simpostgres.Values[int](db, "select n from counter"),
				must(cache.Get("n")), simmongo.Documents[struct{ N int }](w, "counter"))
			if got != "[1 0] 1 [{1}]" {
				return fmt.Errorf("they have %s", got)
			}
			return nil
		})
	}
	simtest.Check(check, simtest.Options{Plan: plan}, world)
	contains(t, check.text, "they have [2 0] 2 [{1}]")
	page := string(must(os.ReadFile(must(filepath.Glob(pages + "/*.html"))[0])))
	for _, text := range all(check.text, page) {
		contains(t, text, "update counter set n", "INCR n", "bench_test.go")
	}
	twins.KeptPlanFails(t, "the stores agree", world)
}
