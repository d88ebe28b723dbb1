package engine_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// expiring has short retentions, and loses unfinished work after them.
func expiring(group string) engine.Options {
	options := retaining(group)
	options.HistoryRetention, options.ExpireUnfinished = time.Minute, true
	return options
}

// visit subscribes a replica, closes it, and returns the error of Subscribe.
func (s *fixture) visit(options engine.Options, version int) error {
	eng := s.engine(options)
	defer eng.Close(s.ctx)
	_, err := jobs.Subscribe(s.ctx, eng, engine.SubscribeOptions{Version: version}, s.calls().handler(0))
	return err
}

func TestAnOldReplicaDoesNotBringExpireUnfinishedBack(t *testing.T) {
	for name, restart := range map[string]func(s *fixture){
		"of this release": func(s *fixture) { s.want("the old replica's error", s.visit(expiring("billing"), 1), nil) },
		"of a release that stores it without a version": func(s *fixture) {
			s.update("subscriptions", nil, setField("expireUnfinished", true))
		},
	} {
		t.Run(name, func(t *testing.T) {
			runInVirtualTime(t, sim.Config{}, func(s *fixture) {
				s.want("the first replica's error", s.visit(expiring("billing"), 1), nil)
				options := expiring("billing")
				options.ExpireUnfinished = false
				eng := s.engine(options)
				s.subscribe(eng, engine.SubscribeOptions{Version: 2}, func(context.Context, engine.Event[string]) error {
					return engine.Permanent(errors.New("unknown account"))
				})
				restart(s)
				s.publish(eng, "payment")
				s.wait(10 * time.Minute)
				s.want("events", s.count("events", nil), 1)
				s.want("failures", s.count("deliveries", withStatus("error")), 1)
			})
		})
	}
}

func TestNoLossOutlivesTheReplicasThatAskedForIt(t *testing.T) {
	failing := func(context.Context, engine.Event[string]) error {
		return engine.Permanent(errors.New("unknown account"))
	}
	for _, restarts := range []bool{true, false} {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			options := quietly("billing")
			log := logWarnings(&options)
			eng := s.engine(options)
			if !restarts { // the higher version is a canary
				s.subscribe(eng, unset, failing)
			}
			s.want("the error of the higher version", s.visit(expiring("billing"), 1), nil)
			if restarts {
				s.subscribe(eng, unset, failing)
			}
			s.publish(s.engine(retaining("shop")), "payment", "dismissed")
			s.wait(time.Minute)
			s.done(s.operator().Dismiss(s.ctx, operate.Ref{EventID: document.Text(s.find("events", nil)[1], "_id")}, onCall))
			s.wait(40 * time.Minute)
			s.want("events", s.count("events", nil), 2)
			s.want("deliveries", s.count("deliveries", withStatus("error")), 2)
			s.wantText("log", log, "the group keeps what this replica asks for")
		})
	}
}

func TestAHigherVersionKeepsLessOnceTheLowerOneIsGone(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		old, _ := s.join(quietly("billing"), unset)
		eng, _ := s.join(expiring("billing"), engine.SubscribeOptions{Version: 1})
		s.wait(10 * time.Second)
		s.publish(eng, "a")
		s.wait(10 * time.Minute)
		s.want("events beside the lower version", s.count("events", nil), 1)
		s.want("Close", old.Close(s.ctx), nil)
		s.wait(20 * time.Minute)
		s.want("events without it", s.count("events", nil), 0)
	})
}

func TestExpireUnfinishedChangesOnlyWithTheVersion(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		for version, expires := range []bool{false, true, false} {
			options := expiring("billing")
			options.ExpireUnfinished = expires
			s.want("the error with a higher version", s.visit(options, version), nil)
			options.ExpireUnfinished = !expires
			s.wantText("the error with the same version", s.visit(options, version), "expireUnfinished: true", "higher SubscribeOptions.Version")
		}
	})
}

func TestOnlyAHigherVersionShortensTheRetentionOfEvents(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		brief, long := retaining("billing"), retaining("billing")
		long.EventRetention = time.Hour
		log := logWarnings(&brief)
		eng, _ := s.join(brief, engine.SubscribeOptions{Version: 1})
		s.want("errors", errors.Join(s.visit(long, 1), s.visit(brief, 1), s.visit(brief, 0)), nil)
		s.wantText("log", log, "keeps the longer retention")
		s.publish(eng, "a")
		s.wait(10 * time.Minute)
		s.want("events under the longer retention", s.count("events", nil), 1)
		s.want("the error with a higher version", s.visit(brief, 2), nil)
		s.wait(time.Minute)
		s.want("events under the shorter retention", s.count("events", nil), 0)
	})
}

func TestAnEventThatAwaitsAGroupKeepsNoLaterOneFromExpiring(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		s.publish(s.engine(retaining("shop")), "kept")
		s.wait(time.Second)
		s.publish(s.engine(expiring("shop")), "a", "b", "c", "d", "e", "f")
		s.wait(5 * time.Minute)
		_, seen := s.join(retaining("billing"), unset)
		s.wait(time.Minute)
		s.want("calls", seen.list(), "kept1")
	})
}
