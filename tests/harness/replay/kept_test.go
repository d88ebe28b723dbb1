//go:build fencepost_integration

// The worlds of this package stay as they are, because the plans in testdata, and the applications'
// files in tests/stored, were written for them.
package replay

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/fencepost-sim/fencepost/simtest"
)

func TestMain(m *testing.M) { simtest.Main(m) }

// recorder collects the errors of a Check that is expected to fail.
type recorder struct {
	testing.TB
	errors strings.Builder
}

func (r *recorder) Error(values ...any)                 { fmt.Fprintln(&r.errors, values...) }
func (r *recorder) Errorf(format string, values ...any) { fmt.Fprintf(&r.errors, format, values...) }

// failsAgain requires that the test has one kept plan, and that the plan itself finds the bug.
func failsAgain(t *testing.T, invariant string, build func(*simtest.World)) {
	t.Helper()
	plans, _ := filepath.Glob(filepath.Join("testdata/simtest", t.Name(), "*.txt")) // the pattern is valid
	check := &recorder{TB: t}
	simtest.Check(check, simtest.Options{Budget: time.Hour}, build)
	before, after, _ := strings.Cut(check.errors.String(), " fails again: ")
	if len(plans) != 1 || !strings.HasPrefix(before, plans[0]) || !strings.Contains(after, invariant) {
		t.Fatalf("want a violation of %q by the one plan in %q, got:\n%s", invariant, plans, &check.errors)
	}
}

func post(address string) error {
	response, err := http.Post("http://"+address, "", nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return nil
}

// The store holds a large record back once it has been tuned, and loses it in a crash.
func TestCallsWithASettingAndACrash(t *testing.T) {
	failsAgain(t, "acknowledged records survive", func(w *simtest.World) {
		var stored []string
		records := w.Durable("acknowledged records survive")
		w.Serve("disk", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if id := r.URL.Query().Get("id"); id != "" {
				stored = append(stored, id)
			}
		}))
		w.Go("the store", func(ctx context.Context, p *simtest.Process) error {
			var buffered []string
			buffers, tuned := simtest.Setting(w, "buffers", false, true), false
			return p.Run(ctx, simtest.Workload{
				Ops: map[string]simtest.Op{
					"tune": func(context.Context, *simtest.Draw) error { tuned = true; return nil },
					"stat": func(context.Context, *simtest.Draw) error { return post("disk/") },
					"put": func(_ context.Context, d *simtest.Draw) error {
						return records.Write(p, d.ID(), func() error {
							if len(d.Value()) > 20_000 && tuned && buffers {
								buffered = append(buffered, d.ID())
								return nil
							}
							return post("disk/?id=" + url.QueryEscape(d.ID()))
						})
					},
				},
				Healed: func(context.Context) error {
					scan := func() ([]string, error) { return slices.Concat(stored, buffered), nil }
					return errors.Join(post("disk/"), records.Scan(p, scan))
				},
			})
		})
	})
}

// workload has one operation, which says whether it has met the bug.
func workload(newOp func() func(ctx context.Context, d *simtest.Draw, closed bool) bool) func(*simtest.World) {
	return func(w *simtest.World) {
		met := false
		w.Finally("the bug is not met", func() error { return map[bool]error{true: os.ErrInvalid}[met] })
		w.Go("app", func(ctx context.Context, p *simtest.Process) error {
			op, closed := newOp(), false
			return p.Run(ctx, simtest.Workload{
				Ops: map[string]simtest.Op{"use": func(ctx context.Context, d *simtest.Draw) error {
					met = op(ctx, d, closed) || met
					return nil
				}},
				Close: func() error { closed = true; return nil },
			})
		})
	}
}

func TestEveryKindOfDraw(t *testing.T) {
	failsAgain(t, "the bug is not met", workload(func() func(context.Context, *simtest.Draw, bool) bool {
		first := ""
		return func(_ context.Context, d *simtest.Draw, _ bool) bool {
			key, size, count := d.Key(), d.Size(), d.Int("count", -5, 100)
			mode, word := simtest.Pick(d, "mode", "read", "write"), simtest.From(d, "word", rapid.StringMatching(`[a-d]{3}`))
			if first == "" {
				first = key
			}
			return key != first && size > 4096 && count > 50 && mode == "write" && word[0] == 'c'
		}
	}))
}

func TestGapsContextsAndGoroutines(t *testing.T) {
	failsAgain(t, "the bug is not met", workload(func() func(context.Context, *simtest.Draw, bool) bool {
		began, busy, overlapped := time.Now(), 0, false
		return func(ctx context.Context, _ *simtest.Draw, _ bool) bool {
			busy++
			lateAndCancelled := ctx.Err() != nil && time.Since(began) > 30*time.Second
			overlapped = overlapped || busy > 1
			time.Sleep(time.Millisecond)
			busy--
			return overlapped && lateAndCancelled
		}
	}))
}

func TestUseAfterClose(t *testing.T) {
	failsAgain(t, "the bug is not met", workload(func() func(context.Context, *simtest.Draw, bool) bool {
		return func(_ context.Context, _ *simtest.Draw, closed bool) bool { return closed }
	}))
}

// The plan was kept without the calls for rates, so it must follow the call that it has recorded.
func TestAPlanFollowsItsCall(t *testing.T) {
	failsAgain(t, "no order is charged twice", func(w *simtest.World) {
		charges := w.AtMostOnce("no order is charged twice")
		w.Serve("bank", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/order" {
				charges.Did(nil, r.URL.Path)
			}
		}))
		w.Go("billing", func(context.Context, *simtest.Process) error {
			for range 3 {
				if err := post("bank/rates"); err != nil {
					return err
				}
			}
			return post("bank/order")
		})
	})
}

// The queue drops what does not fit, which takes a reader that starves.
func TestPriorities(t *testing.T) {
	failsAgain(t, "nothing is dropped", func(w *simtest.World) {
		wrong := w.Never("nothing is dropped")
		w.Go("app", func(_ context.Context, p *simtest.Process) error {
			queue := make(chan int, 60)
			defer close(queue)
			go func() {
				for range queue {
				}
			}()
			for i := range 61 {
				if len(queue) == cap(queue) {
					wrong.Saw(p, "a full queue")
					break
				}
				queue <- i
			}
			return nil
		})
	})
}
