package engine_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/samplecodec"
	"github.com/fencepost-sim/fencepost/sim"
)

type inMilliseconds struct{ store.Store }

func (inMilliseconds) Codec() (store.Codec, error) {
	return store.Codec{Registry: samplecodec.Milliseconds()}, nil
}

func TestConsumerWarnsOnceOfAPlainValueForItsCodec(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		settings, log := s.settings("billing"), &strings.Builder{}
		settings.Store = inMilliseconds{s.store()}
		settings.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		eng, waits := s.engine(settings), engine.NewTopic[time.Duration]("waits")
		check := func(_ any, err error) {
			s.Helper()
			if err != nil {
				s.Fatal(err)
			}
		}
		check(waits.Subscribe(s.ctx, eng, engine.SubscribeOptions{}, func(context.Context, engine.Event[time.Duration]) error { return nil }))
		check(waits.Publish(s.ctx, eng, 5*time.Second))
		if s.untilSucceeded(1); log.Len() > 0 {
			s.Errorf("got the log %q for the codec's own type", log)
		}
		check(engine.NewTopic[int64]("waits").PublishAll(s.ctx, eng, []engine.Message[int64]{{Data: 5000}, {Data: 6000}}))
		if s.untilSucceeded(3); strings.Count(log.String(), "topic=waits path=data type=time.Duration") != 1 {
			s.Errorf("got the log %q, want one warning", log)
		}
	})
}
