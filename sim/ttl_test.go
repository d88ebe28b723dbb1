package sim_test

import (
	"context"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/sim"
)

// The monitor runs every minute, so a document that expires at 30 s is deleted at 1 min.
func TestFaultsOfTheTTLMonitor(t *testing.T) {
	planOf := func(kind faults.Kind, span time.Duration) []faults.Fault {
		return []faults.Fault{{Kind: kind, Process: "worker", Point: "ttl.wait", Position: faults.After, Occurrence: 1, Span: span}}
	}
	for name, row := range map[string]struct {
		faults []faults.Fault
		gone   time.Duration
	}{
		"none":     {nil, time.Minute},
		"ttl-pass": {planOf(faults.TTLPass, 0), 40 * time.Second},
		// the pause ends at 3 min 10 s
		"ttl-pause": {planOf(faults.TTLPause, 150*time.Second), 4 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			w, err := sim.New(sim.Config{Limit: 5 * time.Minute, Plan: faults.Plan{Faults: row.faults}})
			if err != nil {
				t.Fatal(err)
			}
			w.Add("worker", expiring)
			gone := time.Duration(0)
			for _, event := range w.Run().Events {
				if event.Kind == journal.Expired {
					gone = event.Time
				}
			}
			if gone != row.gone {
				t.Errorf("the document is gone at %v, want %v", gone, row.gone)
			}
		})
	}
}

// expiring stores a document that expires after 30 s, reads it after 40 s, and keeps running.
func expiring(ctx context.Context, p *sim.Process) error {
	at := bson.NewDateTimeFromTime(p.World().ServerNow().Add(30 * time.Second))
	for _, command := range []store.Command{
		{
			Kind: store.CreateIndexes, Indexes: []store.Index{{
				Name: "ttl", Keys: bson.D{{Key: "at", Value: int32(1)}}, ExpireAfterSeconds: new(int32),
			}},
		},
		{Kind: store.Insert, Documents: []bson.D{{{Key: "_id", Value: int32(1)}, {Key: "at", Value: at}}}},
		{Point: "ttl.wait", Kind: store.Find},
	} {
		command.Collection = "things"
		if command.Kind == store.Find {
			if err := p.Sleep(ctx, 40*time.Second); err != nil {
				return err
			}
		}
		if _, err := p.Store().Run(ctx, command); err != nil {
			return err
		}
	}
	return p.Sleep(ctx, 10*time.Minute)
}
