package engine

import (
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
)

func TestASnoozeOfAnEarlierReleaseCountsAsARun(t *testing.T) {
	pending := lifecycle.Attempt{Status: lifecycle.Pending, CreatedAt: 1000, StartedAt: 9000}
	for tracked, want := range map[int64]bson.DateTime{0: pending.CreatedAt, 1: pending.CreatedAt, 2: 0} {
		stored := bson.D{is("snoozes", int64(2)), is(lifecycle.TrackedSnoozes, tracked)}
		if got := firstRecord(stored, pending); got != want {
			t.Errorf("with %d of 2 snoozes tracked: got %d, want %d", tracked, got, want)
		}
	}
}
