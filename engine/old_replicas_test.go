package engine_test

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
)

// The lock owners of Pulse, and of releases 0.3 and 0.4.
const pulse, earlier = "01a2af88-05c6-79ef-9ea4-42e179b5ffb0", "01a2af88-05c6-79ef-9ea4-42e1fe9ce002"

func TestConformanceOfTheWarningBeforeAnOldReplicaMeetsADelay(t *testing.T) {
	t.Parallel()
	conformSlow(t, "the delayed event waits", func(s *fixture) {
		eng := s.engine(s.settings("billing"))
		s.subscribe(eng, engine.SubscribeOptions{Unordered: true}, s.calls().handler(0))
		if _, err := jobs.PublishAll(s.ctx, eng, []engine.Message[string]{{Data: "later", Delay: time.Hour}, {Data: "now"}}); err != nil {
			s.Fatal(err)
		}
		s.untilSucceeded(1)
		for want := range 2 {
			if status, err := s.operator().Overview(s.ctx, operate.Scope{}); err != nil || len(status[0].Warnings) != want {
				s.Errorf("got %+v, %v; want %d warnings", status, err, want)
			}
			s.update("history", withStatus("success"), bson.D{{Key: "$set", Value: bson.D{{Key: "lockOwner", Value: earlier}}}})
		}
	})
}

func TestConformanceOfWarningsAboutOldReplicas(t *testing.T) {
	t.Parallel()
	set := func(key string, value any) bson.D {
		return bson.D{{Key: "$set", Value: bson.D{{Key: key, Value: value}}}}
	}
	for name, c := range map[string]struct {
		owner string // empty for this release
		event bson.D
		want  string
	}{
		"codec":                             {"", set("encoding", "client"), ""},
		"codec, old":                        {earlier, set("encoding", "client"), "can zero"},
		"plain, Pulse":                      {pulse, set("other", true), ""},
		"delay, Pulse":                      {pulse, set("delayMs", int64(1)), "runs them early"},
		"plain, old":                        {earlier, set("other", true), ""},
		"delay kept":                        {"", set("delayMs", int64(1)), ""},
		"delay kept, old":                   {earlier, set("delayMs", int64(1)), "runs them early"},
		"delay broken by an old discoverer": {"", set("delayMs", int64(3_600_000)), "runs them early"},
	} {
		conformSlow(t, name, func(s *fixture) {
			settings, log := s.settings("billing"), &strings.Builder{}
			eng := s.engine(settings)
			s.subscribe(eng, engine.SubscribeOptions{}, s.calls().handler(0))
			if _, err := jobs.Publish(s.ctx, eng, "a", engine.PublishOptions{Delay: time.Millisecond}); err != nil {
				s.Fatal(err)
			}
			s.untilSucceeded(1)
			s.update("events", bson.D{}, set("delayMs", int64(0)))
			s.update("deliveries", bson.D{}, bson.D{{Key: "$unset", Value: bson.D{{Key: "notBefore", Value: ""}}}})
			if s.update("events", bson.D{}, c.event); c.owner != "" {
				s.update("history", bson.D{}, set("lockOwner", c.owner))
			}
			settings.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
			probed := s.engine(settings)
			s.subscribe(probed, engine.SubscribeOptions{}, s.calls().handler(0))
			status, err := s.operator().Overview(s.ctx, operate.Scope{})
			if err := errors.Join(err, probed.Health(s.ctx), probed.Health(s.ctx)); err != nil {
				s.Fatal(err)
			}
			for _, got := range []string{log.String(), strings.Join(status[0].Warnings, "\n")} {
				if c.want == "" && got != "" || c.want != "" && strings.Count(got, c.want) != 1 {
					s.Errorf("got %q, want %q once", got, c.want)
				}
			}
		})
	}
}
