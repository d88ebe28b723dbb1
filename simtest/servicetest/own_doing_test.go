//go:build fencepost_integration

package servicetest_test

// What the test itself does must cause no finding, hide none, and cost little.

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

func TestRandomValueOfASavedSetupIsNoDifference(t *testing.T) {
	drafts := onRedis(func(db *redis.Client, r *http.Request) error {
		switch r.URL.Path {
		case "/drafts":
			return do(db, "setnx", "draft", rand.Text()).Err()
		case "/notes":
			return do(db, "set", "note", 1).Err()
		}
		return do(db, "del", "draft").Err()
	})
	open := changed(drafts, func(s *servicetest.Service) {
		s.Setup = flowOf(posting("/drafts"))
		s.Flow = flowOf(posting("/notes", "/discard"))
		s.SetupOnce = true
		s.SendsOnce = true // so the flow ends at a fault
	})
	harms := ""
	for _, f := range findingsOf(t, likely(faults.Crash), open) {
		if all := strings.Join(f.Harms, "; "); strings.Contains(all, "POST /notes") {
			harms += all
		}
	}
	if harms == "" || strings.Contains(harms, "draft") {
		t.Errorf("a crash in POST /notes has the harms %q, want some, but none of the draft", harms)
	}
}

func TestPanicAtTheLastShutdownHidesNoRace(t *testing.T) {
	open := func(w *simtest.World) servicetest.Service {
		var served atomic.Int32
		s := oncePerName(func(db *redis.Client, _ *http.Request, name string) error {
			served.Add(1)
			position, _ := do(db, "hlen", "cards").Int()
			return do(db, "hset", "cards", name, position).Err()
		}, "POST /cards?name=ada")(w)
		serve := s.Funcs["api"]
		s.Funcs["api"] = func(ctx context.Context, p *simtest.Process) error {
			err := serve(ctx, p)
			if served.Load() > 1 { // so the reference passes
				panic("an unrelated bug in the cleanup")
			}
			return err
		}
		return s
	}
	options := onlyRaces
	options.KeepGoing = true
	report, err := servicetest.Explore(options, open)
	if err != nil {
		t.Fatal(err)
	}
	const want = "an overlap of POST /cards affects redis:cards"
	if !slices.ContainsFunc(report.CrashTable.Findings, func(f simtest.CrashFinding) bool { return f.Name == want }) {
		t.Errorf("want the finding %q in the %s", want, report.CrashTable)
	}
}

func TestClientBacksOff(t *testing.T) {
	const plan = "scene in-order\nfault lose-request process=api point=redis.set position=before occurrence=1 count=5\n"
	var most atomic.Int64 // the runs of one plan do not overlap
	open := func(w *simtest.World) servicetest.Service {
		var tries atomic.Int64
		return onRedis(func(db *redis.Client, _ *http.Request) error {
			isRetry := tries.Add(1) > 1
			most.Store(max(most.Load(), tries.Load()))
			err := do(db, "set", "member", "ada").Err()
			if isRetry {
				return errors.Join(err, errors.New("the name is taken"))
			}
			return err
		}, "/join")(w)
	}
	report, err := servicetest.Explore(simtest.Options{Plan: plan}, open)
	if err != nil || len(report.Failures) == 0 {
		t.Fatalf("got the error %v and %+v, want a failure", err, report)
	}
	if tries := most.Load(); tries > 100 {
		t.Errorf("got %d tries, want at most 100", tries)
	}
}
