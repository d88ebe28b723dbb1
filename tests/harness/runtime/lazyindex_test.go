//go:build fencepost_integration

package runtime

// A store creates its unique index on first use, and continues without it if that fails. The fixed
// twin refuses to write until it has the index.

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"golang.org/x/sync/errgroup"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

type lazyStore struct {
	members *mongo.Collection
	once    sync.Once
	mu      sync.Mutex
	indexed bool
}

func (s *lazyStore) index(ctx context.Context) error {
	unique := mongo.IndexModel{Keys: bson.M{"user": 1}, Options: options.Index().SetUnique(true)}
	_, err := s.members.Indexes().CreateOne(ctx, unique)
	return err
}

func (s *lazyStore) tryOnce(ctx context.Context) error {
	s.once.Do(func() { _ = s.index(ctx) })
	return nil
}

func (s *lazyStore) ensureIndex(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.indexed {
		return nil
	}
	err := s.index(ctx)
	s.indexed = err == nil
	return err
}

func lazyWorld(prepare func(*lazyStore, context.Context) error) func(*simtest.World) {
	return func(w *simtest.World) {
		w.Finally("a user is a member once", func() error {
			if n := len(simmongo.Documents[bson.M](w, "members")); n > 1 {
				return fmt.Errorf("%d times", n)
			}
			return nil
		})
		w.Go("api", func(ctx context.Context, p *simtest.Process) error {
			store := &lazyStore{members: simmongo.Database(p).Collection("members")}
			var requests errgroup.Group
			for range 2 {
				requests.Go(func() error {
					if err := prepare(store, ctx); err != nil {
						return err
					}
					if _, err := store.members.InsertOne(ctx, bson.M{"user": "u1"}); !mongo.IsDuplicateKeyError(err) {
						return err
					}
					return nil
				})
			}
			return requests.Wait()
		})
	}
}

func TestLazyIndex(t *testing.T) {
	twins.Check(t, "a user is a member once", lazyWorld((*lazyStore).tryOnce), lazyWorld((*lazyStore).ensureIndex))
}
