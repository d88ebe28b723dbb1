package maintenance

import (
	"fmt"
	"reflect"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/internal/process/processtest"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// newMaintenance returns a Maintenance with one unordered topic, whose history expires.
func newMaintenance(config process.Config) (*Maintenance, *subscription.Topic) {
	topic := &subscription.Topic{Name: "orders", Subscribed: true, Unordered: true, Policy: lifecycle.Policy{Retention: 1}}
	return New(&subscription.Registry{Process: processtest.New(config), Topics: []*subscription.Topic{topic}}, nil, nil), topic
}

func TestRepairQueueIsBounded(t *testing.T) {
	m, _ := newMaintenance(process.Config{})
	for n := range maxQueuedRepairs + 5 {
		m.QueueRepair("first", fmt.Sprint(n))
	}
	if len(m.repairQueue) != maxQueuedRepairs || m.repairQueue[maxQueuedRepairs-1] != fmt.Sprint(maxQueuedRepairs-2) {
		t.Errorf("%d are queued, want each of the first %d once", len(m.repairQueue), maxQueuedRepairs)
	}
	for _, before := range []int{maxQueuedRepairs/2 - 1, maxQueuedRepairs / 2} {
		m.repairQueue = make([]string, before)
		if m.QueueRepairIfRoom("may not exist"); len(m.repairQueue) != maxQueuedRepairs/2 {
			t.Errorf("after %d, %d are queued, want %d", before, len(m.repairQueue), maxQueuedRepairs/2)
		}
	}
}

func TestPassTakesPartOfTheRepairQueue(t *testing.T) {
	m, _ := newMaintenance(process.Config{ReconcileBatch: 2})
	m.repairQueue = make([]string, 2*pagesPerPass+3)
	if _, err := m.repairQueued(t.Context()); err != nil || len(m.repairQueue) != 3 {
		t.Errorf("%d are left for the next pass, want 3; %v", len(m.repairQueue), err)
	}
}

// Each full scan of the pending deliveries has two pages.
func TestWorkerGetsOneFullScanToEndItsDelivery(t *testing.T) {
	m, topic := newMaintenance(process.Config{})
	delivery := func(n int) lifecycle.Delivery {
		return lifecycle.Delivery{ID: fmt.Sprint(n), EventID: fmt.Sprint(n), Topic: topic.Name}
	}
	for n := range 100 {
		for _, page := range [][]lifecycle.Delivery{{delivery(3 * n), delivery(3*n + 1)}, {delivery(3*n + 2)}} {
			m.round.advance(page, 2, m.Host.NewID)
			for _, found := range page {
				if !m.leaveToWorker(found) {
					t.Errorf("round %d: %s is ended at once", n, found.ID)
				}
			}
		}
		for old := max(0, 3*n-3); old < 3*n; old++ {
			if m.leaveToWorker(delivery(old)) {
				t.Errorf("round %d: %d is still left to its worker", n, old)
			}
		}
	}
	if held := len(m.round.graceOver) + len(m.round.inGrace); held != 6 {
		t.Errorf("%d deliveries are remembered, want those of the last two rounds", held)
	}
}

func TestRetentionDeletesOnlyWhatNothingCanCreateAgain(t *testing.T) {
	const hour = 3600
	ended := func(id, status string, stamp, end uint32) bson.D {
		return bson.D{
			{Key: "_id", Value: id}, {Key: "eventId", Value: id}, {Key: "topic", Value: "orders"}, {Key: "status", Value: status},
			{Key: "eventSequence", Value: bson.Timestamp{T: stamp}}, {Key: "endedAt", Value: bson.DateTime(end) * 1000},
			{Key: "now", Value: bson.DateTime(10*hour) * 1000},
		}
	}
	page := []bson.D{
		ended("over", lifecycle.Success, hour, hour),
		ended("after the cursor", lifecycle.Success, 9*hour+1, hour),
		ended("restamped", lifecycle.Success, hour, hour),
		ended("marked", lifecycle.Success, hour, hour),
		ended("failed", lifecycle.Error, hour, hour),
		ended("within its retention by cluster time", lifecycle.Success, hour, 8*hour+1),
		ended("within the audit's reach", lifecycle.Success, 8*hour+1801, hour),
	}
	var deleted []store.Command
	m, topic := newMaintenance(process.Config{Store: processtest.Store(func(c store.Command) (store.Reply, error) {
		if c.Kind == store.Delete {
			deleted = append(deleted, c)
		}
		if c.Point == protocol.RetentionEvents {
			return store.Reply{Documents: []bson.D{
				{{Key: "_id", Value: "restamped"}, {Key: "sequence", Value: bson.Timestamp{T: 9*hour + 2}}},
				{{Key: "_id", Value: "marked"}, {Key: "sequence", Value: bson.Timestamp{T: hour}}, {Key: "unsettled", Value: true}},
			}}, nil
		}
		return store.Reply{Documents: page, Time: bson.Timestamp{T: 9 * hour}}, nil
	})})
	topic.Policy.Retention, topic.Stamped.Cursor.Sequence.T = hour*1000, 9*hour
	over := []lifecycle.Delivery{{ID: "over"}}
	err := m.Retention.round(m.topics.Topics)
	if want := []store.Command{m.Commands.DeleteAttempts(over), m.Commands.DeleteDeliveries(over)}; err != nil || !reflect.DeepEqual(deleted, want) {
		t.Errorf("sent %v, want %v; %v", deleted, want, err)
	}
	for _, backlog := range []bool{true, false} {
		topic.Stamped.Backlog = backlog
		m.Retention.leadCursorPast(m.Retention.unpassed)
		if leads := topic.Stamped.Owned && len(topic.Stamped.Seen) == 2; leads == backlog {
			t.Errorf("with a backlog: %v, the cursor is led past the event: %v", backlog, leads)
		}
	}
}

func TestTheExpiryOfALeftoverIsWrittenAgainAfterAnError(t *testing.T) {
	m, topic := newMaintenance(process.Config{Store: processtest.Store(processtest.Unreachable)})
	for range maxUndated + 1 {
		_ = m.Retention.ExpireLeftover(t.Context(), lifecycle.Attempt{DeliveryID: "d", Topic: topic.Name}, lifecycle.Delivery{})
	}
	sent := 0
	m.Store = processtest.Store(func(store.Command) (store.Reply, error) { sent++; return store.Reply{}, nil })
	if err := m.Retention.round(nil); err != nil || sent != maxUndated || len(m.Retention.undated) > 0 {
		t.Errorf("sent %d, want %d, and %d are left; %v", sent, maxUndated, len(m.Retention.undated), err)
	}
}
