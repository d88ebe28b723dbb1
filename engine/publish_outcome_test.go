package engine_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// sheddingStore loses the replies to the first publications, and refuses the later ones.
type sheddingStore struct {
	store.Store
	lostReplies int
}

func (s *sheddingStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if c.Point != protocol.Publish {
		return s.Store.Run(ctx, c)
	}
	if s.lostReplies == 0 {
		return store.Reply{}, &store.Error{Code: 463, Labels: []string{"SystemOverloadedError", "NoWritesPerformed"}}
	}
	s.lostReplies--
	_, err := s.Store.Run(ctx, c)
	return store.Reply{}, errors.Join(err, store.ErrUnknownOutcome)
}

func TestPublishReportsARefusalOnlyIfNoTryWasApplied(t *testing.T) {
	for lostReplies := range 2 {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			options := quietly("shop")
			options.Store = &sheddingStore{s.store(), lostReplies}
			_, err := jobs.Publish(s.ctx, s.engine(options), "a")
			s.want("events", s.count("events", nil), lostReplies)
			s.want("the server's code", store.HasCode(err, 463), true)
			s.want("an unknown outcome", errors.Is(err, store.ErrUnknownOutcome), lostReplies > 0)
		})
	}
}

// watchCountStore counts the change streams that are opened.
type watchCountStore struct {
	store.Store
	opened int
}

func (w *watchCountStore) Watch(ctx context.Context, watch store.Watch) (store.Stream, error) {
	w.opened++
	return w.Store.Watch(ctx, watch)
}

func TestAnEngineOpensOneStreamAtItsFirstSubscribe(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		options, streams := quietly("billing"), &watchCountStore{Store: s.store()}
		options.Store = streams
		eng := s.engine(options)
		s.publish(eng, "a")
		s.wait(time.Minute)
		s.want("streams while it only publishes", streams.opened, 0)
		s.subscribe(eng, unset, s.calls().handler(0)).Unsubscribe()
		s.subscribe(eng, unset, s.calls().handler(0))
		s.wait(time.Minute)
		s.want("streams after two subscriptions", streams.opened, 1)
	})
}
