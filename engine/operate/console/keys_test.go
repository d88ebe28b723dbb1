package console_test

import (
	"testing"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
)

var byKey = engine.SubscribeOptions{OrderByKey: true}

// hold stores a failed delivery of the key and one that waits behind it, and returns their IDs.
func (d *desk) hold(key string) (failed, waiting string) {
	d.Helper()
	want := d.count(operate.Failed) + 1
	messages := make([]engine.Message[string], 2)
	for i := range messages {
		messages[i].Data, messages[i].OrderingKey = "frozen", key
	}
	ids := must(jobs.PublishAll(d.Context(), d.engine, messages))
	d.await(operate.Failed, want)
	d.await(operate.Pending, want)
	return ids[0], ids[1]
}

func TestADeliveryBehindAHeldKeyLeadsToTheFailure(t *testing.T) {
	atDesk(t, byKey, func(d *desk) {
		failed, waiting := d.hold("account-7")
		d.hold("account-8")
		d.has(d.get(d.link(d.get("delivery?event="+waiting), "failed")), "Matches: <b>1</b>", failed)
		d.lacks(d.get("delivery?event="+failed), "earlier events of its key")
	})
}

func TestAKeyIsTrimmedUnlessItMatchesAsTyped(t *testing.T) {
	atDesk(t, byKey, func(d *desk) {
		plain, _ := d.hold("a")
		d.has(d.get("list?key=a+"), plain, `name="key" value="a"`)
		spaced, _ := d.hold("a ")
		d.has(d.get("list?key=a+"), "Matches: <b>1</b>", spaced)
	})
}

func TestAnOldFormDoesNotSkipBehindAKeyAfterAnotherOperator(t *testing.T) {
	atDesk(t, byKey, func(d *desk) {
		_, waiting := d.hold("a")
		must(0, d.engine.Close(d.Context()))
		form := d.get(d.link(d.get("delivery?event="+waiting), "skip…"))
		must(d.client.Skip(d.Context(), operate.Ref{EventID: waiting}, byOther))
		must(d.client.Retry(d.Context(), operate.Ref{EventID: waiting}, byOther))
		d.has(d.submit(d.Context(), "skip", form), "Nothing was changed", "retry by other")
	})
}
