package console_test

import (
	"context"
	"errors"
	"fmt"
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/operate/console"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// desk is a console for one topic, whose handler fails with each event's text, or hangs.
type desk struct {
	*testing.T
	uri      string
	database *mongo.Database
	engine   *engine.Engine
	client   *operate.Client
	pages    http.Handler
}

var (
	jobs     = engine.NewTopic[string]("jobs")
	failOnce = engine.SubscribeOptions{Unordered: true}
)

// atDesk runs the test on the model and on a real server.
func atDesk(t *testing.T, o engine.SubscribeOptions, test func(d *desk)) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		d := &desk{T: t, uri: uri, database: testmongo.Database(t, uri)}
		store := mongostore.New(d.database)
		d.engine = must(engine.Open(t.Context(), engine.Options{
			Store: store, ConsumerGroup: "shop", PollInterval: 50 * time.Millisecond, Logger: slog.New(slog.DiscardHandler),
		}))
		defer d.engine.Close(context.Background())
		release := make(chan struct{})
		defer close(release)
		must(jobs.Subscribe(t.Context(), d.engine, o, func(_ context.Context, event engine.Event[string]) error {
			switch {
			case event.Data == "hang":
				<-release
				return nil
			case event.Data == "fine":
				return nil
			case event.Data == "slowly":
				time.Sleep(30 * time.Millisecond)
				return errors.New(event.Data)
			case strings.HasPrefix(event.Data, "later"):
				return errors.New(event.Data)
			}
			return engine.Permanent(errors.New(event.Data))
		}))
		d.client = must(operate.New(operate.Options{Store: store}))
		d.restart()
		test(d)
	})
}

// restart replaces the console by one that remembers no form.
func (d *desk) restart() {
	d.pages = must(console.New(d.client, console.Options{AllowActions: true, Authenticate: anyone}))
}

func (d *desk) count(state operate.State) int {
	return must(d.client.Summarize(d.Context(), operate.Filter{State: state})).Count
}

// publish returns the IDs once that many deliveries are in the state.
func (d *desk) publish(state operate.State, want int, texts ...string) []string {
	d.Helper()
	var messages []engine.Message[string]
	for _, text := range texts {
		messages = append(messages, engine.Message[string]{Data: text})
	}
	ids := must(jobs.PublishAll(d.Context(), d.engine, messages))
	d.await(state, want)
	return ids
}

// await returns once that many deliveries are in the state.
func (d *desk) await(state operate.State, want int) {
	d.Helper()
	for deadline := time.Now().Add(time.Minute); d.count(state) != want; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			d.Fatalf("%d deliveries are %s, want %d", d.count(state), state, want)
		}
	}
}

// fail stores a failed delivery for each text, and stops the replica.
func (d *desk) fail(texts ...string) []string {
	ids := d.publish(operate.Failed, len(texts), texts...)
	must(0, d.engine.Close(d.Context()))
	return ids
}

func (d *desk) get(path string) string {
	w := httptest.NewRecorder()
	d.pages.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost/"+path, nil))
	return w.Body.String()
}

// link returns the target of the link with exactly this text.
func (d *desk) link(page, text string) string {
	d.Helper()
	match := regexp.MustCompile(`href="([^"]*)">` + regexp.QuoteMeta(text) + `</a>`).FindStringSubmatch(page)
	if match == nil {
		d.Fatalf("no link %q in:\n%s", text, page)
	}
	return html.UnescapeString(match[1])
}

var (
	formAction  = regexp.MustCompile(`method="post" action="([^"]*)"`)
	hiddenField = regexp.MustCompile(`type="hidden" name="(\w+)" value="([^"]*)"`)
)

// submit sends a page's form as a browser would.
func (d *desk) submit(ctx context.Context, action, page string) string {
	fields := url.Values{"reason": {"test"}}
	for _, field := range hiddenField.FindAllStringSubmatch(page, -1) {
		fields.Set(field[1], field[2])
	}
	address := "http://localhost/" + action + html.UnescapeString(formAction.FindStringSubmatch(page)[1])
	r := httptest.NewRequestWithContext(ctx, http.MethodPost, address, strings.NewReader(fields.Encode()))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	w := httptest.NewRecorder()
	d.pages.ServeHTTP(w, r)
	return w.Body.String()
}

func (d *desk) has(page string, parts ...string) {
	d.Helper()
	for _, part := range parts {
		if !strings.Contains(page, part) {
			d.Errorf("%q is missing from:\n%s", part, page)
		}
	}
}

func (d *desk) lacks(page string, parts ...string) {
	d.Helper()
	for _, part := range parts {
		if strings.Contains(page, part) {
			d.Errorf("%q is in:\n%s", part, page)
		}
	}
}

// numbered fills in the format with n numbers from first on.
func numbered(format string, first, n int) (texts []string) {
	for i := range n {
		texts = append(texts, fmt.Sprintf(format, first+i))
	}
	return texts
}

var bulkActions = map[string]string{"retry": "Retried", "dismiss": "Dismissed"}

func TestARowOfErrorsSelectsExactlyItsDeliveries(t *testing.T) {
	long := strings.Repeat("wrapped: ", 60)
	texts := slices.Concat(
		numbered("charging order %d: timeout", 1041, 3), numbered("charging order %d: card stolen", 1051, 2),
		numbered("charging order %d: answered 503", 1061, 4),
		[]string{"EOF", "unexpected EOF", "", "two\nlines", long + "disk full", long + "no route"},
	)
	for verb, done := range bulkActions {
		atDesk(t, failOnce, func(d *desk) {
			d.fail(texts...)
			d.has(d.get("list?error=two%0D%0Alines"), "Matches: <b>1</b>", "two\r\nlines</textarea>")
			d.has(d.get("list"), "characters left out", "wrapped: disk full</a>", "wrapped: no route</a>")
			left := len(texts)
			for row, want := range map[string]int{"charging order …: timeout": 3, "EOF": 1, "(no message)": 1, "two\nlines": 1} {
				list := d.get(d.link(d.get("list"), "handler_error: "+row))
				d.has(list, fmt.Sprintf("Matches: <b>%d</b>", want))
				confirmation := d.get(d.link(list, verb+" all that match…"))
				d.has(confirmation, fmt.Sprintf("would %s %d ", verb, want), row)
				d.has(d.submit(d.Context(), verb+"-all", confirmation), fmt.Sprintf("%s %d ", done, want))
				left -= want
				if failed := d.count(operate.Failed); failed != left {
					d.Errorf("%d have failed after the %s of %q, want %d", failed, verb, row, left)
				}
			}
		})
	}
}

func TestARepeatedFormReportsItsFirstResult(t *testing.T) {
	for verb, done := range bulkActions {
		atDesk(t, failOnce, func(d *desk) {
			d.fail(numbered("order %d: timeout", 1000, 450)...)
			confirmation := d.get(verb + "-all")
			abandoned, abandon := context.WithCancel(d.Context())
			abandon() // as a browser does at the second click
			var clicks sync.WaitGroup
			for _, ctx := range []context.Context{abandoned, d.Context(), d.Context()} {
				clicks.Go(func() { d.has(d.submit(ctx, verb+"-all", confirmation), done+" 450 deliveries.") })
			}
			clicks.Wait()
			d.has(d.submit(d.Context(), verb+"-all", confirmation), done+" 450 deliveries.")
			d.restart()
			d.has(d.submit(d.Context(), verb+"-all", confirmation), "may have been sent before")
		})
	}
}

func TestAConfirmationActsOnlyOnWhatItHasCounted(t *testing.T) {
	atDesk(t, failOnce, func(d *desk) {
		ids, request := d.fail("a", "b"), operate.Request{By: "other", Reason: "test"}
		// A dismissal can become visible after a dry run that has begun later than it.
		dismissEarlier := func(id string) {
			must(d.client.Dismiss(d.Context(), operate.Ref{EventID: id}, request))
			must(d.database.Collection("orionjs.pulse.deliveries").UpdateOne(d.Context(), bson.M{"eventId": id},
				bson.M{"$set": bson.M{"error.dismissedAt": time.Now().Add(-time.Minute)}}))
		}
		dismissEarlier(ids[0])
		confirmation := d.get("retry-all?state=dismissed")
		// The count stays one, and the other delivery has ended before the confirmation too.
		must(d.client.Retry(d.Context(), operate.Ref{EventID: ids[0]}, request))
		dismissEarlier(ids[1])
		again := d.submit(d.Context(), "retry-all", confirmation)
		d.has(again, "has changed nothing", "would retry 1 ", `value="test"`)
		if d.count(operate.Dismissed) != 1 {
			d.Fatal("a delivery that was not counted is retried")
		}
		d.has(d.submit(d.Context(), "retry-all", again), "Retried 1 ")
	})
}

func TestTheMostFrequentErrorsAreListed(t *testing.T) {
	atDesk(t, failOnce, func(d *desk) {
		d.fail(slices.Concat(
			numbered("dial tcp 10.0.0.%d:5432: refused", 1, 12), numbered("dial tcp [fe80::%d]:80: refused", 1, 3),
			numbered("gave up after 1.%ds", 1, 30), numbered("status %d", 400, 12),
		)...)
		d.has(d.get("list"), "gave up after …</a>", "dial tcp …:…: refused</a>", "dial tcp …:80: refused</a>",
			"5 more rows are left out, with 5 deliveries.")
	})
}

func TestTheHeadlineNamesAHungHandler(t *testing.T) {
	atDesk(t, engine.SubscribeOptions{}, func(d *desk) {
		id := d.publish(operate.Running, 1, "hang", "next")[0]
		d.has(d.get(""), "<h1>No failed deliveries</h1>")
		must(d.database.Collection("orionjs.pulse.history").UpdateOne(d.Context(), bson.M{"eventId": id},
			bson.M{"$set": bson.M{"startedAt": time.Now().Add(-5 * time.Minute)}}))
		must(d.database.Collection("orionjs.pulse.deliveries").UpdateMany(d.Context(), bson.M{},
			bson.M{"$set": bson.M{"createdAt": time.Now().Add(-5 * time.Minute)}}))
		d.has(d.get(""), `">jobs in shop <b>has a slow handler</b></a></li>`, "It has a handler that has run for 5m")
		page := d.get("delivery?event=" + id)
		worker := must(d.client.Show(d.Context(), operate.Ref{EventID: id})).Attempts[0].Worker
		d.has(page, `Worker <span class="id">`+html.EscapeString(worker))
		form := d.get(d.link(page, "skip…"))
		d.has(form, "if its running attempt fails", "If it succeeds, the skip has no effect")
		d.submit(d.Context(), "skip", form)
		page = d.get("delivery?event=" + id)
		d.has(page, "takes effect if attempt 1 fails or snoozes")
		d.lacks(page, "skip…")
	})
}

func TestTheHeadlineNamesATopicWithoutAReplica(t *testing.T) {
	atDesk(t, failOnce, func(d *desk) {
		id := d.fail("a")[0]
		must(d.client.Retry(d.Context(), operate.Ref{EventID: id}, operate.Request{By: "other", Reason: "test"}))
		d.has(d.get(""), "<h1>1 topic needs attention</h1>", `">jobs in shop <b>has 1 retrying delivery</b></a></li>`)
		for _, field := range []string{"nextAttemptAt", "startedAt", "endedAt"} {
			must(d.database.Collection("orionjs.pulse.history").UpdateMany(d.Context(), bson.M{field: bson.M{"$exists": true}},
				bson.M{"$set": bson.M{field: time.Now().Add(-5 * time.Minute)}}))
		}
		d.has(d.get(""), `">jobs in shop <b>has no replica at work</b></a></li>`)
		d.has(d.get("delivery?follow=1&event="+id), "follow=2")
		d.lacks(d.get("delivery?follow=15&event="+id), "http-equiv")

		publisher := must(engine.Open(d.Context(), engine.Options{Store: mongostore.New(d.database), ConsumerGroup: "web"}))
		defer publisher.Close(context.Background())
		d.has(d.get("delivery?event="+must(jobs.Publish(d.Context(), publisher, "unseen"))), "No replica has discovered", "unseen")
	})
}

func TestAPageDoesNotWaitForADistantRetry(t *testing.T) {
	atDesk(t, engine.SubscribeOptions{RetryDelay: time.Hour}, func(d *desk) {
		page := d.get("delivery?follow=1&event=" + d.publish(operate.Retrying, 1, "later")[0])
		d.has(page, "The next attempt is due at", "retry…", "skip…")
		d.lacks(page, "http-equiv")
	})
}

func TestNoRetryIsOfferedThatWouldBeRefused(t *testing.T) {
	atDesk(t, engine.SubscribeOptions{Delivery: engine.AtMostOnce}, func(d *desk) {
		for _, path := range []string{"delivery?event=" + d.fail("a")[0], "list"} {
			page := d.get(path)
			d.has(page, "No retry is possible: the subscription is at-most-once", ">dismiss")
			d.lacks(page, ">retry…", ">retry all")
		}
	})
}

func TestARowSpansSeveralBatchesOfTheScan(t *testing.T) {
	atDesk(t, failOnce, func(d *desk) {
		d.fail(slices.Concat([]string{"rare"}, numbered("order %d: timeout", 1000, 1100), []string{"rare"})...)
		for row, want := range map[string]string{"rare": "2", "order …: timeout": "1100"} {
			list := d.get(d.link(d.get("list"), "handler_error: "+row))
			d.has(list, "Matches: <b>"+want+"</b>")
			confirmation := d.get(d.link(list, "dismiss all that match…"))
			d.has(d.submit(d.Context(), "dismiss-all", confirmation), "Dismissed "+want+" ")
		}
	})
}
