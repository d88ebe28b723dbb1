package wild

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/dapr/components-contrib/metadata"
	"github.com/dapr/components-contrib/state"
	dapr "github.com/dapr/components-contrib/state/mongodb"
	"github.com/dapr/kit/logger"

	"github.com/fencepost-sim/fencepost/simtest"
)

const components = "github.com/dapr/components-contrib"

const stateAPI = "https://docs.dapr.io/developing-applications/building-blocks/state-management/state-management-overview/"

var daprHunts = []hunt{
	{
		module: components, part: "transactions",
		promise: "A transaction that succeeds has stored all its operations.", source: stateAPI,
		breaks: "The commit fails, and Multi returns no error: it discards the transaction's error.",
		known:  notFound,
		build: func(w *simtest.World) {
			acknowledged := false
			open(w, "a", "majority", func(ctx context.Context, store state.Store) error {
				err := store.(state.TransactionalStore).Multi(ctx, &state.TransactionalStateRequest{Operations: []state.TransactionalStateOperation{
					state.SetRequest{Key: "from", Value: "0"}, state.SetRequest{Key: "to", Value: "100"},
				}})
				acknowledged = acknowledged || err == nil
				return err
			})
			w.Finally("what was acknowledged is stored", func() error {
				if stored := len(simtest.Documents[struct{}](w, "state")); acknowledged && stored != 2 {
					return fmt.Errorf("%d of 2 keys are stored", stored)
				}
				return nil
			})
		},
	},
	{
		module: components, part: "ETags and deletion",
		promise: "A write with an ETag fails unless the state is the one that was read.", source: stateAPI,
		breaks: "The state is deleted between reading and writing. The write is an upsert, so it recreates the state.",
		known:  notFound,
		build: func(w *simtest.World) {
			deleted := false
			open(w, "deletes", "majority", func(ctx context.Context, store state.Store) error {
				if err := store.Set(ctx, &state.SetRequest{Key: "k", Value: "1"}); err != nil || deleted {
					return err
				}
				time.Sleep(10 * time.Second)
				err := store.Delete(ctx, &state.DeleteRequest{Key: "k"})
				deleted = err == nil
				return err
			})
			open(w, "changes", "majority", func(ctx context.Context, store state.Store) error {
				time.Sleep(5 * time.Second)
				read, err := store.Get(ctx, &state.GetRequest{Key: "k"})
				if err != nil || read.ETag == nil {
					return err
				}
				err = store.Set(ctx, &state.SetRequest{Key: "k", Value: "2", ETag: read.ETag})
				return unlessMismatch(err)
			})
			w.Finally("what was deleted stays deleted", func() error {
				if stored := len(simtest.Documents[struct{}](w, "state")); deleted && stored > 0 {
					return errors.New("it is back")
				}
				return nil
			})
		},
	},
	{
		module: components, part: "strong consistency",
		promise: "With strong consistency, a quorum has the write before it is acknowledged.", source: stateAPI,
		breaks: "The component ignores the option, and by default waits for the primary alone. The primary fails, and the write is rolled back.",
		known:  notFound,
		build: func(w *simtest.World) {
			acknowledged := false
			open(w, "a", "", func(ctx context.Context, store state.Store) error {
				if acknowledged {
					return nil
				}
				err := store.Set(ctx, &state.SetRequest{Key: "k", Value: "v", Options: state.SetStateOption{Consistency: state.Strong}})
				acknowledged = err == nil
				time.Sleep(time.Minute) // until the old primary follows the new one
				return err
			})
			w.Finally("what was acknowledged is stored", func() error {
				if acknowledged && len(simtest.Documents[struct{}](w, "state")) == 0 {
					return errors.New("it is gone")
				}
				return nil
			})
		},
	},
	{
		module: components, part: "ETags and counting",
		promise: "Of two writes with the same ETag one fails, so no update is lost.", source: stateAPI,
		build: func(w *simtest.World) {
			sum := w.NoLostUpdate("no update is lost", func() (total int64) {
				for _, item := range simtest.Documents[struct{ Value string }](w, "state") {
					total, _ = strconv.ParseInt(item.Value, 10, 64)
				}
				return total
			})
			for _, name := range []string{"a", "b"} {
				w.Go(name, func(ctx context.Context, p *simtest.Process) error {
					store, err := connectTo(ctx, p, "majority")
					for range 3 {
						if err == nil {
							err = increment(ctx, store, func(update func() error) error { return sum.Add(p, 1, update) })
						}
					}
					return err
				})
			}
		},
	},
	{
		module: components, part: "first write wins",
		promise: "Of several first writes of a key one wins.", source: stateAPI,
		build: func(w *simtest.World) {
			winners := w.AtMostOnce("at most one wins")
			for _, name := range []string{"a", "b", "c"} {
				w.Go(name, func(ctx context.Context, p *simtest.Process) error {
					store, err := connectTo(ctx, p, "majority")
					if err != nil {
						return err
					}
					err = store.Set(ctx, &state.SetRequest{Key: "k", Value: name, Options: state.SetStateOption{Concurrency: state.FirstWrite}})
					if err == nil {
						winners.Did(p, "k")
					}
					return unlessMismatch(err)
				})
			}
		},
	},
}

// notFound says that nobody seems to have reported it: its issues were searched in December 2026.
const notFound = "no report was found"

// open adds a process that has a state store.
func open(w *simtest.World, name, concern string, main func(ctx context.Context, store state.Store) error) {
	w.Go(name, func(ctx context.Context, p *simtest.Process) error {
		store, err := connectTo(ctx, p, concern)
		if err != nil {
			return err
		}
		return main(ctx, store)
	})
}

// connectTo opens a state store. An empty write concern is the component's default.
func connectTo(ctx context.Context, p *simtest.Process, concern string) (state.Store, error) {
	silent := logger.NewLogger("wild")
	silent.SetOutput(io.Discard)
	store := dapr.NewMongoDB(silent)
	return store, store.Init(ctx, state.Metadata{Base: metadata.Base{Properties: map[string]string{
		"connectionString": p.URI() + "&replicaSet=rs0", "databaseName": "app", "collectionName": "state", "writeConcern": concern,
	}}})
}

func unlessMismatch(err error) error {
	var mismatch *state.ETagError
	if errors.As(err, &mismatch) {
		return nil
	}
	return err
}

// increment adds one to a number, as often as somebody else was faster. try runs each write.
func increment(ctx context.Context, store state.Store, try func(update func() error) error) error {
	for {
		read, err := store.Get(ctx, &state.GetRequest{Key: "k"})
		if err != nil {
			return err
		}
		number, _ := strconv.Atoi(string(read.Data))
		request := &state.SetRequest{Key: "k", Value: []byte(strconv.Itoa(number + 1)), ETag: read.ETag, Options: state.SetStateOption{Concurrency: state.FirstWrite}}
		var mismatch *state.ETagError
		if err := try(func() error { return store.Set(ctx, request) }); !errors.As(err, &mismatch) {
			return err
		}
	}
}
