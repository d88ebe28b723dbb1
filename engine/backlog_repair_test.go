package engine_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// Repair behind a backlog, which a scan would take many minutes to read.

// reminders are due tomorrow, each on a key of its own. Their IDs follow from their keys, so they
// are spread over the order of the scan.
func reminders(count int) (all []engine.Message[string]) {
	for n := range count {
		all = append(all, engine.Message[string]{OrderingKey: fmt.Sprint("customer-", n), Key: fmt.Sprint(n), Delay: 24 * time.Hour})
	}
	return all
}

// leaveHalfDone lets a replica record the success of a1 and stop before it has ended the delivery.
// a2 waits behind that.
func (s *fixture) leaveHalfDone(backlog int) (ids []string) {
	options, refused := quietly("billing"), store.Point("none")
	options.Store = refusing{s.store(), &refused}
	eng, _ := s.join(options, keyOrdered)
	s.publishAll(eng, reminders(backlog)...)
	s.wait(time.Minute)
	refused = protocol.DeliverySucceed
	ids = s.publishAll(eng, keyed("a1", "a2")...)
	s.wait(time.Second)
	s.want("Close", eng.Close(s.ctx), nil)
	return ids
}

func TestANewReplicaRepairsAtOnceWhateverTheBacklog(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		s.leaveHalfDone(2000)
		s.wait(20 * time.Minute)
		options := quietly("billing")
		sent := s.tally(&options)
		_, seen := s.join(options, keyOrdered)
		s.wait(time.Second)
		s.want("handled", seen.list(), "a21")
		if pages := sent[protocol.ReconcileScan]; pages > 10 {
			s.Errorf("it has read %d pages of deliveries", pages)
		}
	})
}

// outrun sends each end of a delivery twice, as if another replica had been faster and then died.
type outrun struct{ store.Store }

func (s outrun) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if c.Point == protocol.DeliverySucceed {
		if _, err := s.Store.Run(ctx, c); err != nil {
			return store.Reply{}, err
		}
	}
	return s.Store.Run(ctx, c)
}

func TestARepairThatAnotherReplicaBeginsIsFinished(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		s.leaveHalfDone(2000)
		s.wait(time.Minute)
		options := quietly("billing")
		options.Store = outrun{s.store()}
		_, seen := s.join(options, keyOrdered)
		s.wait(time.Second)
		s.want("handled", seen.list(), "a21")
	})
}

// Earlier releases store no date up to which the changes have been checked.
func TestAKeyThatAnEarlierReleaseHasLeftStuckGoesOn(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		s.leaveHalfDone(2000)
		_, err := s.store().Run(s.ctx, store.Command{
			Kind: store.Update, Collection: "orionjs.pulse.subscriptions", Multi: true,
			Update: bson.D{{Key: "$unset", Value: bson.D{{Key: "repairedUntil", Value: ""}}}},
		})
		s.want("removing the date", err, nil)
		s.wait(20 * time.Minute)
		_, seen := s.join(quietly("billing"), keyOrdered)
		s.wait(time.Second)
		s.want("handled", seen.list(), "a21")
	})
}

func TestAnActionOnAHalfDoneDeliverySaysWhatFinishesIt(t *testing.T) {
	runInVirtualTime(t, sim.Config{}, func(s *fixture) {
		ids := s.leaveHalfDone(1)
		for name, act := range map[string]func(operate.Ref) (operate.Result, error){
			"Retry":   func(ref operate.Ref) (operate.Result, error) { return s.operator().Retry(s.ctx, ref, onCall) },
			"Skip":    func(ref operate.Ref) (operate.Result, error) { return s.operator().Skip(s.ctx, ref, onCall) },
			"Dismiss": func(ref operate.Ref) (operate.Result, error) { return s.operator().Dismiss(s.ctx, ref, onCall) },
		} {
			_, err := act(operate.Ref{EventID: ids[0]})
			s.wantText(name, err, "attempt 1 has succeeded", "a running replica of group billing ends it within three polls")
		}
		_, err := s.operator().Retry(s.ctx, operate.Ref{EventID: ids[1]}, onCall)
		s.wantText("Retry of the next", err, `waits for the earlier events of its ordering key "a"`)

		s.done(s.operator().Pause(s.ctx, billing, onCall))
		s.join(quietly("billing"), keyOrdered)
		s.wait(9 * time.Second)
		s.want("ended while the topic is paused", s.count("deliveries", withStatus("success")), 1)
	})
}

func TestAnIdlePollCostsTheSameForAnyNumberOfKeyedTopics(t *testing.T) {
	commandsOfRepair := func(topics int) (total int) {
		runInVirtualTime(t, sim.Config{}, func(s *fixture) {
			options := quietly("billing")
			sent := s.tally(&options)
			eng := s.engine(options)
			for n := range topics {
				topic := engine.NewTopic[string](fmt.Sprint("reminder.", n))
				_, err := topic.Subscribe(s.ctx, eng, keyOrdered, s.calls().handler(0))
				s.want("Subscribe", err, nil)
				_, err = topic.PublishAll(s.ctx, eng, reminders(100/topics))
				s.want("PublishAll", err, nil)
			}
			s.wait(time.Minute)
			clear(sent)
			s.wait(time.Minute)
			total = sent[protocol.ReconcileScan] + sent[protocol.ReconcileAttempts] + sent[protocol.ReconcileChanges] +
				sent[protocol.ReconcileMark] + sent[protocol.ReconcileDue] + sent[protocol.KeyHeads] + sent[protocol.ReapScan]
		})
		return total
	}
	if one, many := commandsOfRepair(1), commandsOfRepair(50); many > one {
		t.Errorf("50 topics cost %d commands a minute, and one topic %d", many, one)
	}
}
