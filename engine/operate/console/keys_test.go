package console_test

import (
	"strings"
	"testing"
	"time"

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
		d.has(d.get("list?key=%22a%22"), "Matches: <b>1</b>", plain)
		must(d.client.Dismiss(d.Context(), operate.Ref{EventID: spaced}, byOther))
		d.lacks(d.get("list?key=a+"), plain) // the key exists, although it has no failure now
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

func TestNoKeySelectsOnlyTheEventsWithoutOne(t *testing.T) {
	atDesk(t, byKey, func(d *desk) {
		keyless, waiting := d.hold("")
		a, _ := d.hold("a")
		b, _ := d.hold("b")
		must(0, d.engine.Close(d.Context()))
		d.has(d.get(d.link(d.get("delivery?event="+waiting), "failed")), "Matches: <b>1</b>", keyless)
		list := d.get(d.link(d.get(""), "(no key)"))
		d.has(list, "Matches: <b>1</b>", keyless, `name="nokey"`)
		d.lacks(list, a, b)
		d.has(list, "jobs in shop, (no key)</small>")
		typed := d.get("list?nokey=1&key=a") // as the list's form sends it
		d.has(typed, "Matches: <b>1</b>", a)
		d.lacks(typed, keyless, "nokey")
		d.has(d.get("dismiss-all?nokey=1&key=a"), "would dismiss 1 delivery")
		form := d.get(d.link(list, "dismiss all that match…"))
		d.has(form, "would dismiss 1 delivery", "(no key)")
		d.has(d.submit(d.Context(), "dismiss-all", form), "Dismissed 1 delivery")
		d.has(d.get("list"), "Matches: <b>2</b>", a, b)
	})
}

func TestHeldKeysAreCountedAndExplained(t *testing.T) {
	atDesk(t, byKey, func(d *desk) {
		var failed, waiting string
		for _, key := range numbered("account-%d", 100, 17) {
			failed, waiting = d.hold(key)
		}
		d.age("deliveries", "updatedAt")
		overview := d.get("")
		d.has(overview, `">jobs in shop <b>has 17 held keys</b></a></li>`, "the first 10 are")
		if n := strings.Count(overview, ">account-"); n != 10 {
			d.Errorf("%d keys are named, want 10", n)
		}
		d.has(d.get(d.link(overview, "Show all")), "Matches: <b>17</b>")
		d.has(overview, `state=queued&amp;topic=jobs">17</a>`)
		d.has(d.get("list?state=queued"), "Matches: <b>17</b>", waiting)
		page := d.get("delivery?event=" + failed)
		d.has(page, "holds its ordering key")
		d.has(d.get(d.link(page, "Show the events that wait")), "Matches: <b>1</b>", waiting)
		d.has(d.get(d.link(page, "dismiss…")), "holds its key", "later events run")
	})
}

func TestQueuedLeavesOutTheHeadsThatRetry(t *testing.T) {
	atDesk(t, engine.SubscribeOptions{OrderByKey: true, RetryDelay: time.Hour}, func(d *desk) {
		ids := d.publish(operate.Retrying, 1, "later", "second", "third")
		d.await(operate.Queued, 2)
		query := operate.Query{Filter: operate.Filter{State: operate.Queued}, Limit: 1}
		for _, want := range ids[1:] {
			page := must(d.client.List(d.Context(), query))
			if len(page.Deliveries) != 1 || page.Deliveries[0].EventID != want {
				d.Fatalf("got %+v, want %s", page, want)
			}
			query.After = page.Next
		}
		if query.After != "" {
			d.Error("a further page follows")
		}
	})
}

func TestARowHasTheWholeOfALongError(t *testing.T) {
	atDesk(t, failOnce, func(d *desk) {
		long := strings.Repeat("before ", 50) + "the cause" + strings.Repeat(" after", 50)
		d.publish(operate.Failed, 2, long, "short")
		if list := d.get("list"); strings.Count(list, "<pre>"+long+"</pre>") != 2 || strings.Count(list, "The whole error") != 2 {
			d.Errorf("want it once among the errors, and once among the deliveries:\n%s", list)
		}
	})
}
