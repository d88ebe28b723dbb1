package enginejournal

import (
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

func TestALeaseIsCarriedIntoTheNextRoundWithItsHolderOnlyIfThatRuns(t *testing.T) {
	for dead, wantProcess := range map[bool]int{false: 2, true: 0} {
		holder := &Actor{Index: 2}
		running := []*Actor{holder}
		if dead {
			running = nil
		}
		finished := Round{changes: []change{{
			kind: journal.Wrote, by: &Call{actor: holder},
			write: journal.Write{Collection: "shop.subscriptions", Key: "s", Document: bson.D{{Key: "discoveryLockToken", Value: "t"}}},
		}}}
		carried := finished.carriedSubscriptions(moment{}, running)
		if len(carried) != 2 || document.Text(carried[1].write.Document, "discoveryLockToken") != "t" {
			t.Fatalf("want the subscription and then its lease, got %+v", carried)
		}
		for _, c := range carried {
			if got := c.event().Process; got != wantProcess {
				t.Errorf("dead %v: want process %d as the author, got %d", dead, wantProcess, got)
			}
		}
	}
}
