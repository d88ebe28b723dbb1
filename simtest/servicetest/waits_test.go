//go:build fencepost_integration

package servicetest_test

// How long the client of a flow waits after a fault, and what a flow that ends early is accused of.

import (
	"context"
	"errors"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

func TestClientDoesNotLetAReservationExpire(t *testing.T) {
	const brief = "stall process=api point=redis.set position=unanswered occurrence=2 span=3s"
	// Recovery is between the first two. The third outlasts a long outage, but not a backoff after
	// it.
	for lasts, delay := range map[time.Duration]string{
		12500 * time.Millisecond: brief, 9 * time.Second: brief,
		5 * time.Minute: "refuse-commands process=api point=redis.exists span=150s",
	} {
		open := flowing{
			serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
				if path == "/hold" {
					db.Set(ctx, "log", 1, 0) // its loss keeps the state from becoming as usual
					defer db.Exists(ctx, "hold")
					return db.Set(ctx, "hold", 1, lasts).Result()
				}
				return db.Get(ctx, "hold").Val(), nil
			},
			flow: func(ask asker) error {
				ask("POST", "/hold")
				if held, _ := ask("POST", "/confirm"); held == "" {
					return errors.New("it has expired")
				}
				return nil
			},
		}.open
		plan := "scene in-order\nlose-request process=api point=redis.set\n" + delay
		report, err := servicetest.Explore(simtest.Options{Plan: plan}, open)
		if err != nil || len(report.Failures) != 1 || !strings.HasPrefix(report.Failures[0].Violation.What, "redis:log lacks its element\n") {
			t.Error(lasts, report, err)
		}
	}
}

func TestFlowThatEndsEarlyLacksNothingOfItsLaterSteps(t *testing.T) {
	open := flowing{
		serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
			if fresh, err := db.SetNX(ctx, path, 1, 0).Result(); !fresh {
				return "", err
			}
			return "new", nil
		},
		flow: func(ask asker) error {
			if answer, _ := ask("POST", "/user"); answer != "new" {
				return errors.New("the user exists: " + answer)
			}
			return posting("/order")(ask)
		},
	}.open
	want := []string{`the flow fails with "the user exists" after POST /user when: crash`}
	lines := linesOf(t, only(faults.Crash), open, `the flow fails with "the user exists" after POST /user when: no fault`)
	if !slices.Equal(lines, want) {
		t.Errorf("%q", lines)
	}
}

func TestRunEndsAlthoughAProgramFailsAtEveryStart(t *testing.T) {
	starts := 0
	open := changed(flowing{flow: posting("/order"), serve: func(ctx context.Context, db *redis.Client, _ string) (string, error) {
		return db.Set(ctx, "order", 1, 0).Result()
	}}.open, func(s *servicetest.Service) {
		s.Funcs["worker"] = func(context.Context, *simtest.Process) error {
			starts++
			return errors.New("dirty database")
		}
	})
	_, _ = servicetest.Explore(simtest.Options{Plan: "scene in-order"}, open) // whatever it says of that
	if starts == 0 || starts > 5000 {
		t.Errorf("%d starts", starts)
	}
}

// alerting keeps its state in a file, as SQLite does. Its worker marks whatever is there as sent,
// unless it is fixed.
func alerting(fixed bool) opener {
	return func(w *simtest.World) servicetest.Service {
		alert, sent := w.Disk("api").Path("alert"), w.Disk("api").Path("sent")
		read := func(path string) string {
			text, _ := os.ReadFile(path)
			return string(text)
		}
		s := flowing{flow: posting("/firing", "/resolved"), serve: func(_ context.Context, _ *redis.Client, path string) (string, error) {
			return "", os.WriteFile(alert, []byte(path), 0o600)
		}}.open(w)
		serve := s.Funcs["api"]
		s.Funcs["api"] = func(ctx context.Context, p *simtest.Process) error {
			go func() {
				for ; ctx.Err() == nil; time.Sleep(2 * time.Second) {
					if text := read(alert); text != read(sent) && postText(text) == nil {
						if !fixed {
							text = read(alert)
						}
						_ = os.WriteFile(sent, []byte(text), 0o600)
					}
				}
			}()
			return serve(ctx, p)
		}
		return s
	}
}

func postText(text string) error {
	response, err := http.Post("http://mail.example"+text, "", nil)
	if err != nil || response.Body.Close() != nil || response.StatusCode != http.StatusOK {
		return errors.New("not sent")
	}
	return nil
}

func TestStepRacesWithWorkThatKeepsItsStateInFiles(t *testing.T) {
	for _, fixed := range []bool{true, false} {
		report, err := servicetest.Explore(only(faults.Stall), alerting(fixed))
		if err != nil {
			t.Fatal(err)
		}
		if cell := report.CrashTable.Cell("in a race", "stalled call"); cell.Runs == 0 || cell.Broken() == fixed {
			t.Errorf("fixed: %t, with the %s", fixed, report.CrashTable)
		}
		mustContain(t, report.CrashTable.String(), "not checked: races between two operations on files")
	}
}
