package console_test

import (
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
)

var byOther = operate.Request{By: "other", Reason: "refunded by hand"}

func TestRetryingDeliveriesAreFoundAndRetriedByTheirError(t *testing.T) {
	atDesk(t, engine.SubscribeOptions{Unordered: true, RetryDelay: time.Hour}, func(d *desk) {
		d.publish(operate.Retrying, 121, append(numbered("later: order %d got 503", 1000, 120), "later: disk full")...)
		must(0, d.engine.Close(d.Context()))
		d.has(d.get(""), "jobs in shop <b>has 121 retrying deliveries")
		d.has(d.get("list?state=retrying&error=DISK&since=1h"), "Matches: <b>1</b>")
		list := d.get(d.link(d.get("list?state=retrying"), "handler_error: later: order … got 503"))
		d.has(list, "Matches: <b>120</b>", "Next page")
		confirmation := d.get(d.link(list, "retry all that match…"))
		d.has(confirmation, "would retry 120 ", "Other messages are left out, with 100 deliveries.")
		d.has(d.submit(d.Context(), "retry-all", confirmation), "Retried 120 ")
		d.has(d.get("retry-all?state=retrying"), "would retry 1 delivery") // the others are due
	})
}

func TestCodesHaveRowsOfTheirOwn(t *testing.T) {
	atDesk(t, failOnce, func(d *desk) {
		d.fail("order 1041 declined with code 2001", "order 1042 declined with code 3000",
			"row 5001: conflict (SQLSTATE 40001)", "row 5002: conflict (SQLSTATE 23505)", "voucher code 12345678 is used")
		d.has(d.get("list"), "order … declined with code 2001</a>", "order … declined with code 3000</a>",
			"row …: conflict (SQLSTATE 40001)</a>", "row …: conflict (SQLSTATE 23505)</a>", "voucher code … is used</a>")
	})
}

func TestAConfirmationLetsTheOperatorChooseAMessage(t *testing.T) {
	for verb, done := range bulkActions {
		atDesk(t, failOnce, func(d *desk) {
			d.fail(slices.Concat(slices.Repeat([]string{"declined: 2001"}, 3), []string{"declined: 3000", "declined: 3000"})...)
			row := d.get(d.link(d.get("list"), "handler_error: declined: …"))
			both := d.get(d.link(row, verb+" all that match…"))
			d.has(both, "would "+verb+" 5 ", "have different messages", "declined: 2001</a>")
			one := d.get(d.link(both, "handler_error: declined: 3000"))
			d.lacks(one, "declined: 2001", "have different messages")
			d.has(d.submit(d.Context(), verb+"-all", one), done+" 2 ")
			d.has(d.get("list?error=2001"), "Matches: <b>3</b>")
		})
	}
}

func TestALongConfirmationOpensAtItsTop(t *testing.T) {
	atDesk(t, failOnce, func(d *desk) {
		id := d.fail("declined: 2001", "declined: 3000")[0]
		d.lacks(d.get("retry-all"), "autofocus")
		d.has(d.get("retry?event="+id), "autofocus")
	})
}

func TestAnOldFormDoesNotDismissAllAfterARetry(t *testing.T) {
	atDesk(t, failOnce, func(d *desk) {
		ids := d.fail("a", "b")
		form := d.get("dismiss-all")
		must(d.client.Retry(d.Context(), operate.Ref{EventID: ids[0]}, byOther))
		d.has(d.submit(d.Context(), "dismiss-all", form), "has changed nothing", "would dismiss 1 ")
		if d.count(operate.Dismissed) != 0 {
			d.Error("a delivery is dismissed")
		}
	})
}

func TestAnOldFormForAllRetryingDoesNotUndoASkip(t *testing.T) {
	atDesk(t, engine.SubscribeOptions{Unordered: true, RetryDelay: time.Hour}, func(d *desk) {
		ids := d.publish(operate.Retrying, 2, "later", "later")
		must(0, d.engine.Close(d.Context()))
		form := d.get("retry-all?state=retrying")
		must(d.client.Skip(d.Context(), operate.Ref{EventID: ids[0]}, byOther))
		d.has(d.submit(d.Context(), "retry-all", form), "Retried 1 ")
		if d.count(operate.Skipped) != 1 {
			d.Error("the skip is undone")
		}
	})
}

func TestAnOldFormOrLinkDoesNotUndoADismissal(t *testing.T) {
	atDesk(t, failOnce, func(d *desk) {
		id := d.fail("a")[0]
		address := d.link(d.get("delivery?event="+id), "retry…")
		linked, typed := d.get(address), d.get("retry?event="+id)
		must(d.client.Dismiss(d.Context(), operate.Ref{EventID: id}, byOther))
		for _, page := range []string{d.submit(d.Context(), "retry", linked), d.submit(d.Context(), "retry", typed), d.get(address)} {
			d.has(page, "Nothing was changed", "dismiss by other: refunded by hand")
		}
		if d.count(operate.Dismissed) != 1 {
			d.Fatal("the dismissal is undone")
		}
		d.submit(d.Context(), "retry", d.get(d.link(d.get("delivery?event="+id), "retry…")))
		if d.count(operate.Retrying) != 1 {
			d.Error("a new form does not retry")
		}
	})
}

func TestAnOldFormDoesNotEndALaterPause(t *testing.T) {
	atDesk(t, failOnce, func(d *desk) {
		scope := operate.Scope{Group: "shop", Topic: "jobs"}
		must(d.client.Pause(d.Context(), scope, byOther))
		form := d.get("resume?group=shop&topic=jobs")
		must(d.client.Resume(d.Context(), scope, byOther))
		must(d.client.Pause(d.Context(), scope, byOther))
		d.has(d.submit(d.Context(), "resume", form), "Nothing was changed", "pause by other")
		d.has(d.get(""), "jobs in shop <b>is paused")
	})
}

// If the client's timeout is ignored, this test lasts until the test binary's.
func TestAnActionWithoutAReplyEndsAtTheClientsTimeout(t *testing.T) {
	atDesk(t, failOnce, func(d *desk) {
		form := d.get("pause?group=shop&topic=jobs")
		address := must(url.Parse(d.uri))
		options := address.Query()
		options.Set("timeoutMS", "2000")
		address.Path, address.RawQuery = "/", options.Encode()
		silent := testmongo.Swallowing(d.T, address.String(), string(protocol.TopicPause)).Client()
		d.client = must(operate.New(operate.Options{Store: mongostore.New(silent.Database(d.database.Name()))}))
		d.restart()
		page := d.submit(d.Context(), "pause", form)
		d.has(page, "may have taken effect")
		d.lacks(page, "context canceled")
	})
}

func TestACutPayloadLeadsToTheWholeOne(t *testing.T) {
	atDesk(t, failOnce, func(d *desk) {
		half := strings.Repeat("x", 60_000)
		ids := d.fail("short", half+"middle"+half)
		d.lacks(d.get("delivery?event="+ids[0]), "whole payload")
		whole := d.get(d.link(d.get("delivery?event="+ids[1]), "Show the whole payload"))
		d.has(whole, half+"middle"+half)
	})
}
