package console_test

import (
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
)

// age dates the fields of a collection five minutes back.
func (d *desk) age(collection string, fields ...string) {
	for _, field := range fields {
		must(d.database.Collection("orionjs.pulse."+collection).UpdateMany(d.Context(), bson.M{field: bson.M{"$exists": true}},
			bson.M{"$set": bson.M{field: time.Now().Add(-5 * time.Minute)}}))
	}
}

func TestDeadWorkersDoNotLookLikeABadEvent(t *testing.T) {
	atDesk(t, engine.SubscribeOptions{RetryDelay: time.Hour}, func(d *desk) {
		head := d.publish(operate.Retrying, 1, "later", "fine")[0]
		must(0, d.engine.Close(d.Context()))
		d.age("history", "createdAt", "nextAttemptAt", "startedAt", "endedAt")
		d.age("deliveries", "createdAt", "updatedAt")
		overview, page := d.get(""), d.get("delivery?event="+head)
		d.has(overview, "<b>has no replica at work</b>", "It has no replica at work.")
		d.lacks(overview, "locked by", head)
		d.has(page, "The topic has no replica at work.", "start a replica")
		d.lacks(page, "skip…", "Later events wait for it")
	})
}

func TestASkipOutlastsFurtherFailuresOfItsEvent(t *testing.T) {
	quickly := engine.SubscribeOptions{RetryDelay: 20 * time.Millisecond, MaxRetryDelay: 20 * time.Millisecond}
	atDesk(t, quickly, func(d *desk) {
		head := operate.Ref{EventID: d.publish(operate.Pending, 2, "slowly", "fine")[0]}
		failAgain := func() {
			for seen := must(d.client.Show(d.Context(), head)).Attempt; must(d.client.Show(d.Context(), head)).Attempt < seen+2; {
				time.Sleep(10 * time.Millisecond)
			}
		}
		failAgain()
		page := d.get("delivery?event=" + head.EventID)
		failAgain()
		form := d.get(d.link(page, "skip…"))
		failAgain()
		d.lacks(d.submit(d.Context(), "skip", form), "Nothing was changed")
		d.await(operate.Skipped, 1)
		d.await(operate.Succeeded, 1)
	})
}

func TestARefusedFormKeepsItsReason(t *testing.T) {
	atDesk(t, engine.SubscribeOptions{RetryDelay: time.Hour}, func(d *desk) {
		head := operate.Ref{EventID: d.publish(operate.Retrying, 1, "later")[0]}
		form := d.get(d.link(d.get("delivery?event="+head.EventID), "skip…"))
		must(d.client.Retry(d.Context(), head, byOther))
		for must(d.client.Show(d.Context(), head)).Attempt < 3 {
			time.Sleep(10 * time.Millisecond)
		}
		again := d.submit(d.Context(), "skip", form)
		d.has(again, "Nothing was changed", "retry by other", `name="reason" value="test"`)
		d.submit(d.Context(), "skip", again)
		d.await(operate.Skipped, 1)
	})
}
