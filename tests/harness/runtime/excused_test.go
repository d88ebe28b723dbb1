//go:build fencepost_integration

package runtime

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

// A holder freezes past its lease, and writes when it thaws.
func TestAtMostOneCountsWhatItExcusesAndTokensCatchIt(t *testing.T) {
	twins.NeedRuntime(t)
	const oneHolder, inOrder = "one holder", "no stale holder writes"
	run := func(plan string, fences bool) *simtest.Report {
		report, err := simtest.Explore(simtest.Options{Plan: plan}, func(w *simtest.World) {
			holders, writes, highest := w.AtMostOne(oneHolder), w.NeverFalling(inOrder), 0
			w.Serve("store.example", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				if token, _ := strconv.Atoi(r.URL.Path[1:]); !fences || token >= highest {
					highest = token
					writes.Saw(nil, int64(token))
				}
			}))
			for token, name := range []string{"a", "b"} {
				w.Go(name, func(_ context.Context, p *simtest.Process) error {
					time.Sleep(time.Duration(token) * 10 * time.Second) // until the lease of a has ended
					holders.Enter(p)
					defer holders.Leave(p)
					time.Sleep(100 * time.Millisecond)
					response, err := http.Get(fmt.Sprint("http://store.example/", token))
					if err != nil {
						return err
					}
					defer response.Body.Close()
					_, err = io.Copy(io.Discard, response.Body)
					return err
				})
			}
		})
		if err != nil {
			t.Fatal(err)
		}
		return report
	}
	const freeze = "fault freeze process=a point=time.50ms span=20s"
	if calm := run("\n", true); calm.Excused != nil || calm.Failures != nil {
		t.Errorf("without a fault: excused %v, failures %v", calm.Excused, calm.Failures)
	}
	if fenced := run(freeze, true); fenced.Excused[oneHolder] != 1 || fenced.Failures != nil {
		t.Errorf("with fencing: excused %v, failures %v", fenced.Excused, fenced.Failures)
	}
	if failures := run(freeze, false).Failures; len(failures) == 0 || failures[0].Violation.Property != inOrder {
		t.Errorf("without fencing: failures %v", failures)
	}
}
