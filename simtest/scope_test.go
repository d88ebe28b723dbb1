package simtest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
)

func post(p *Process, host string) error {
	response, err := p.HTTPClient().Post("http://"+host+"/", "", nil)
	if err == nil {
		err = response.Body.Close()
	}
	return err
}

func serve(w *World, hosts ...string) {
	for _, host := range hosts {
		w.Serve(host, http.NotFoundHandler())
	}
}

// searched returns the report of a search, and the faults of every plan that it ran.
func searched(t *testing.T, options Options, build func(*World)) (_ *Report, planned []faults.Fault) {
	t.Helper()
	var mutex sync.Mutex
	return mustExplore(t, options, func(w *World) {
		mutex.Lock()
		defer mutex.Unlock()
		planned = append(planned, w.faults...)
		build(w)
	}), planned
}

// slowStarter has a start-up of so many different calls. Later it ignores the error of a payment.
func slowStarter(steps int) func(*World) {
	return func(w *World) {
		paid := w.AtLeastOnce("the order is paid", "order")
		w.Serve("bank", http.HandlerFunc(func(http.ResponseWriter, *http.Request) { paid.Did(nil, "order") }))
		for i := range steps {
			serve(w, fmt.Sprint("setup", i))
		}
		w.Go("shop", func(_ context.Context, p *Process) error {
			for i := range steps {
				if err := post(p, fmt.Sprint("setup", i)); err != nil {
					return err
				}
			}
			time.Sleep(time.Second)
			_ = post(p, "bank")
			return nil
		})
	}
}

func TestALongerStartUpDoesNotDelayAFinding(t *testing.T) {
	short, long := mustExplore(t, Options{}, slowStarter(10)), mustExplore(t, Options{}, slowStarter(60))
	if short.FirstFailure == 0 || long.FirstFailure != short.FirstFailure {
		t.Errorf("found in run %d, and after the longer start-up in run %d", short.FirstFailure, long.FirstFailure)
	}
}

func TestReadyEndsAStartUpThatNeverWaits(t *testing.T) {
	report := mustExplore(t, Options{Runs: NoRuns}, func(w *World) {
		w.Never("anything")
		serve(w, "setup", "bank")
		w.Go("shop", func(_ context.Context, p *Process) error {
			err := post(p, "setup")
			w.Ready()
			return errors.Join(err, post(p, "bank"))
		})
	})
	if report.Tried[faults.LoseReply] != 2 || report.InWorkload[faults.LoseReply] != 1 ||
		!strings.Contains(report.coverage(), " in the workload, at 1 of its 1 call sites (100%); ") {
		t.Errorf("%v: %s", report.Tried, report.coverage())
	}
}

func TestASearchThatMissesTheWorkloadIsNoPass(t *testing.T) {
	options := Options{Runs: NoRuns, Without: []faults.Kind{faults.SetClock, faults.Latency, faults.MapOrder}}
	_, err := Explore(options, func(w *World) {
		w.Never("anything")
		serve(w, "setup")
		w.Go("shop", func(_ context.Context, p *Process) error {
			defer w.Ready()
			return post(p, "setup")
		})
	})
	if !errors.Is(err, ErrNothingHappens) || !strings.Contains(err.Error(), "every fault fell into the start-up") {
		t.Error(err)
	}
}

func TestOnlyAFewFaultsFollowUntil(t *testing.T) {
	_, planned := searched(t, Options{Runs: NoRuns}, func(w *World) {
		w.Never("anything")
		serve(w, "bank", "peer")
		done := false
		w.Until(func() bool { return done })
		w.Go("shop", func(ctx context.Context, p *Process) error {
			if err := post(p, "bank"); err != nil {
				return err
			}
			done = true
			<-ctx.Done()
			for range 20 {
				_ = post(p, "peer")
			}
			return nil
		})
	})
	if late := len(slices.DeleteFunc(planned, func(f faults.Fault) bool { return f.Point != "http.peer" })); late == 0 || late > 12 {
		t.Errorf("%d faults in the shutdown", late)
	}
}

func threeCallers(w *World) {
	w.Never("anything")
	serve(w, "bank", "mail")
	for _, name := range []string{"a", "b", "client"} {
		w.Go(name, func(_ context.Context, p *Process) error {
			for range 10 {
				_, _ = post(p, "bank"), post(p, "mail")
				time.Sleep(3 * time.Second)
			}
			return nil
		})
	}
	w.Driver("client")
}

func TestDriversAndExclusionsGetNoFaultsInAnyStrategy(t *testing.T) {
	exclude := []Exclusion{{Peer: "mail"}, {Process: "b", Kinds: []faults.Kind{faults.Crash}}}
	for _, strategy := range []string{"", "swarm", "random"} {
		_, planned := searched(t, Options{strategy: strategy, Runs: 30, Exclude: exclude, Budget: time.Hour}, threeCallers)
		hit := map[string]bool{}
		for _, f := range planned {
			if hit[f.Process] = true; f.Point == "http.mail" || f.Kind == faults.Partition || strings.Contains(f.Peers, "mail") ||
				f.Process == "b" && f.Kind == faults.Crash {
				t.Fatalf("%q injected %s", strategy, f)
			}
		}
		if got := slices.Sorted(maps.Keys(hit)); !slices.Equal(got, []string{"a", "b"}) {
			t.Errorf("%q hit %v", strategy, got)
		}
	}
}

func TestOnlyTheCallersOfAnExcludedPeerGetNoPartition(t *testing.T) {
	_, planned := searched(t, Options{Runs: 10, Exclude: []Exclusion{{Process: "a", Peer: "mail"}}, Budget: time.Hour}, threeCallers)
	cut := map[string]bool{}
	for _, f := range planned {
		cut[fmt.Sprint(f.Process, " ", f.Kind, " ", f.Peers)] = true
	}
	if cut["a partition "] || cut["a cut-link mail"] || !cut["a cut-link bank"] || !cut["b partition "] {
		t.Error(slices.Sorted(maps.Keys(cut)))
	}
}

func TestAMisspelledExclusionIsRefused(t *testing.T) {
	for want, exclusion := range map[string]Exclusion{
		`the process "c", but the world has ["a" "b" "client"]`: {Process: "c"},
		`the peer "bnak"`:       {Peer: "bnak"},
		`"crush" is not a kind`: {Process: "a", Kinds: []faults.Kind{"crush"}},
		"must name a Process, ": {},
	} {
		if _, err := Explore(Options{Exclude: []Exclusion{exclusion}}, threeCallers); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("want %s; got %v", want, err)
		}
	}
}
