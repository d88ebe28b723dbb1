// Package storesuite has the faulty and fixed twins that every store must tell apart. A new
// backend is done when it passes them.
package storesuite

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// Names lists the numbers that the twins store. Each is a table or a key, and begins as 0.
var Names = []string{"head", "part1", "part2"}

// Value is one of those with its number.
type Value struct {
	Name   string
	Number int
}

// Client belongs to one process, and is safe for concurrent use.
type Client interface {
	Read(name string) (int, error)
	// Write is atomic.
	Write(values ...Value) error
	// WriteIf is Write, but only if the first name still has the old number.
	WriteIf(old int, values ...Value) (bool, error)
}

// Connect is called at each start of a process.
type Connect func(*simtest.Process) (Client, error)

// Store is what the suite tests.
type Store struct {
	// In adds it to a world.
	In func(*simtest.World) Connect
	// IsLibrary says that it runs inside the process, and so cannot lose a reply.
	IsLibrary bool
}

// Run gives each fixed twin its whole table. A long job does so at three seeds.
func Run(t *testing.T, store Store) { run(t, store, slices.Concat(races, failedCalls)) }

// RunRaces is Run for the bugs that need no fault.
func RunRaces(t *testing.T, store Store) { run(t, store, races) }

func run(t *testing.T, store Store, twins []twin) {
	all := []simtest.Options{{Seed: 1}}
	if long.Asked() {
		all = append(all, simtest.Options{Seed: 2}, simtest.Options{Seed: 3})
	}
	for _, twin := range twins {
		if store.IsLibrary && twin.cause == unknownResult {
			continue
		}
		t.Run(twin.name, func(t *testing.T) {
			MustFind(t, simtest.Options{Quick: true}, twin.on(store, false), twin.story+"\nwhen …"+twin.cause+"…")
			for _, options := range all {
				servicetest.Check(t, options, twin.on(store, true))
			}
		})
	}
}

// failures keeps what a test would have failed with.
type failures struct {
	testing.TB
	text string
}

func (f *failures) Error(values ...any) { f.text += fmt.Sprintln(values...) }
func (f *failures) Log(...any)          {}

// MustFind requires a failure with some lines in their order. "…" stands for anything.
func MustFind(t *testing.T, options simtest.Options, open func(*simtest.World) servicetest.Service, lines string) {
	t.Helper()
	t.Setenv("FENCEPOST_FRESH_REPLAY", "off")
	documented.Verbose(t, false)
	printed := &failures{TB: t}
	servicetest.Check(printed, options, open)
	documented.Block{Page: t.Name(), Text: lines}.ExpectIn(t, printed.text)
}

func (tw twin) on(store Store, isFixed bool) func(*simtest.World) servicetest.Service {
	return func(w *simtest.World) servicetest.Service {
		connect := store.In(w)
		api := func(ctx context.Context, p *simtest.Process) error {
			client, err := connect(p)
			if err != nil {
				return err
			}
			return tw.run(ctx, &app{Client: client, isFixed: isFixed})
		}
		funcs := map[string]func(context.Context, *simtest.Process) error{"api": api}
		return servicetest.Service{Funcs: funcs, Flow: tw.flow, Recovery: 10 * time.Second}
	}
}

func (tw twin) run(ctx context.Context, a *app) error {
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if tw.serve(a, 1+slices.Index(tw.paths, r.URL.Path)) != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})}
	go server.ListenAndServe()
	for tw.poll != nil && ctx.Err() == nil {
		_ = tw.poll(a) // the next round tries again
		time.Sleep(2 * time.Second)
	}
	<-ctx.Done()
	return server.Shutdown(context.Background())
}

func (tw twin) flow(_ context.Context, client *http.Client) error {
	for _, path := range tw.paths {
		answer, err := client.Post("http://api"+path, "", nil)
		if err != nil {
			return err
		}
		answer.Body.Close()
	}
	return nil
}
