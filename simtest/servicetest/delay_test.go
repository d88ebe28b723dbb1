//go:build fencepost_integration

package servicetest_test

// What late requests do by themselves is not blamed on the step that has met the fault.

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// withToken has a login whose token outlasts the wait between two steps, but not an outage.
func withToken(save func(*redis.Client) error) opener {
	return flowing{
		serve: func(_ context.Context, db *redis.Client, path string) (string, error) {
			if path == "/login" {
				return "", do(db, "set", "token", 1, "ex", 16).Err()
			}
			if _, err := do(db, "get", "token").Result(); err != nil {
				return "", errorOfToken(err)
			}
			return "saved", save(db)
		},
		flow: func(ask asker) error {
			ask("POST", "/login")
			if body, _ := ask("POST", "/note"); body != "saved" {
				return errors.New("the note is not saved")
			}
			return nil
		},
	}.open
}

func errorOfToken(err error) error {
	if errors.Is(err, redis.Nil) {
		return errRefused
	}
	return err
}

func saveNote(db *redis.Client) error { return do(db, "set", "note", 1).Err() }

const ofDelay = "a delay of the requests affects redis:note, the flow"

var outages = only(faults.Partition, faults.LoseCall)

func TestExpiredTokenIsOneFindingOfTheDelay(t *testing.T) {
	open := withToken(saveNote)
	found := wantFindings(t, outages, open, ofDelay)
	text := printed(t, outages, open)
	mustContain(t, text, "depends on time", "if the requests are as late; POST /note is", "runs begin at midnight")
	if !found[0].IsMinor || strings.Contains(text, "\ncode ") {
		t.Errorf("it is important, or blames a line:\n%s", text)
	}
	wantFindings(t, outages, knowing(found, open))
	wantFindings(t, outages, approving(found, open))

	alone := outages
	alone.Plan = found[0].FullPlan
	for want, open := range map[bool]opener{true: open, false: knowing(found, open)} {
		if report, err := servicetest.Explore(alone, open); err != nil || (report.Status == simtest.Failed) != want {
			t.Errorf("its plan alone: %v, %v; it should fail: %v", report.Status, err, want)
		}
	}
	setFlag(t, "simtest.finding", ofDelay)
	mustContain(t, printed(t, outages, open), "still there")
}

func TestBugBesideADelayKeepsItsName(t *testing.T) {
	open := withToken(func(db *redis.Client) error {
		saveNote(db) // the bug ignores the error
		return nil
	})
	found := wantFindings(t, outages, open, "POST /note loses redis:note", ofDelay)
	wantFindings(t, outages, knowing(found[1:], open), found[0].Name)
}

func TestDelayOfIndependentRequestsCanChangeARecord(t *testing.T) {
	open := onRedis(func(db *redis.Client, r *http.Request) error {
		if r.URL.Path == "/reserve" {
			return do(db, "set", "reservation", 1, "ex", 12).Err()
		}
		const pay = "return redis.call('setnx', 'order', redis.call('exists', 'reservation') == 1 and 'paid' or 'expired')"
		return do(db, "eval", pay, 0).Err()
	}, "/reserve", "/pay")
	wantFindings(t, outages, open, "a delay of the requests affects redis:order")
}

// The setup waits until an outage of the start is over, so the flow reads the clock late too.
func TestDelayOfTheStartAlsoDelaysTheSetup(t *testing.T) {
	open := func(w *simtest.World) servicetest.Service {
		s := starting(func(db *redis.Client) error { return do(db, "set", "version", 1).Err() })(w)
		var prepared time.Time
		s.Setup = func(context.Context, *http.Client) error {
			prepared = time.Now().UTC()
			return nil
		}
		s.Requests = nil
		s.Flow = flowOf(func(ask asker) error {
			ask("POST", "/note")
			if second := prepared.Sub(prepared.Truncate(24 * time.Hour)).Seconds(); 12 < second && second < 90 {
				return errors.New("the report is empty")
			}
			return nil
		})
		return s
	}
	wantFindings(t, outages, open, "a delay of the requests affects the flow")
}

// At some seeds the coin falls otherwise than in any reference, however punctual the requests are.
func TestHarmThatNeedsNoDelayIsNotBlamedOnOne(t *testing.T) {
	open := flowing{
		flow: posting("/a", "/b"),
		serve: func(_ context.Context, db *redis.Client, path string) (string, error) {
			if path == "/b" {
				return "", saveNote(db)
			}
			return "", do(db, "set", "coin", rand.IntN(16) == 0).Err()
		},
	}.open
	options := likely(faults.LoseCall)
	var names []string
	for options.Seed = 5; options.Seed <= 30; options.Seed++ {
		for _, f := range findingsOf(t, options, open) {
			names = append(names, f.Name)
		}
	}
	if len(names) == 0 || strings.Contains(strings.Join(names, "\n"), "a delay") {
		t.Errorf("the findings are %q", names)
	}
}
