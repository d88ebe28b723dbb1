package maintenance

import (
	"fmt"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/internal/process/processtest"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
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
