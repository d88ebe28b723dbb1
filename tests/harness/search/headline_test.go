//go:build fencepost_integration

package search

// A failure's first line names its cause, and its timeline the right process.

import (
	"context"
	"errors"
	"log"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

func firstViolation(text string) string {
	_, text, _ = strings.Cut(text, "violated: ")
	line, _, _ := strings.Cut(text, "\n")
	return line
}

// stuckBuyer has a client that asks a host until it gets a ticket, which none hands out.
func stuckBuyer(w *simtest.World, host string, jobs ...string) *simtest.Tally {
	sold := w.ExactlyOnce("each ticket is sold", jobs...)
	conflict := http.HandlerFunc(func(reply http.ResponseWriter, _ *http.Request) { reply.WriteHeader(http.StatusConflict) })
	w.Serve("agency", conflict)
	w.Go("desk", func(context.Context, *simtest.Process) error { return http.ListenAndServe(":80", conflict) })
	w.Go("mute", func(context.Context, *simtest.Process) error {
		return http.ListenAndServe(":80", http.HandlerFunc(func(http.ResponseWriter, *http.Request) { time.Sleep(time.Hour) }))
	})
	w.Client("buyer", func(ctx context.Context, _ *simtest.Process) error {
		for ctx.Err() == nil {
			time.Sleep(20 * time.Second)
			post(host + "/ticket")
		}
		return nil
	})
	return sold
}

func TestTheHeadlineNamesAStuckClientAndItsLastAnswer(t *testing.T) {
	options := simtest.Options{Limit: time.Minute}
	for host, answer := range map[string]string{
		"desk":    "POST /ticket, to desk → 409 Conflict",
		"agency":  "POST /ticket, to agency → status 409",
		"mute":    "POST /ticket, to mute → no answer",
		"desk:81": "connect to desk:81 → refused",
	} {
		for _, jobs := range [][]string{{"ticket"}, nil} {
			headline := firstViolation(checked(t, options, func(w *simtest.World) { stuckBuyer(w, host, jobs...) }))
			wantAll(t, headline, "the client buyer had not returned", "the last call of buyer: "+answer)
			if strings.Contains(headline, "Until") {
				t.Errorf("the test has no Until: %s", headline)
			}
		}
	}
}

var starts atomic.Int64

func withoutTable() {
	starts.Add(1)
	log.Print("connecting")
	log.Fatal("no such table")
}

func TestTheHeadlineNamesAProgramThatCannotStart(t *testing.T) {
	twins.NeedRuntime(t)
	build := func(w *simtest.World) {
		stuckBuyer(w, "api", "ticket")
		w.Exec("api", simtest.Program{Main: withoutTable})
	}
	starts.Store(0)
	_, err := simtest.Explore(simtest.Options{Limit: time.Minute}, build)
	if !errors.Is(err, simtest.ErrNothingHappens) || starts.Load() > 70 {
		t.Fatalf("after %d starts: %v", starts.Load(), err)
	}
	headline, _, _ := strings.Cut(err.Error(), "\n")
	wantAll(t, headline, "api keeps failing", "no such table")
	given := simtest.Options{Limit: time.Minute, Plan: "\n"}
	wantAll(t, simtest.Describe(&explore(t, given, build).Failures[0]), "(Options.Limit), and api keeps failing")
}

func TestAServersReportBelongsToItsCaller(t *testing.T) {
	for name, report := range map[string]func(did func()){
		"at once":      func(did func()) { did() },
		"after a wait": func(did func()) { time.Sleep(time.Second); did() },
	} {
		text := checked(t, simtest.Options{}, func(w *simtest.World) {
			charges := w.AtMostOnce(twice)
			w.Serve("bank", http.HandlerFunc(func(http.ResponseWriter, *http.Request) { report(func() { charges.Did(nil, "order") }) }))
			w.Serve("news", http.NotFoundHandler())
			for _, call := range [][2]string{{"payer", "bank"}, {"reader", "news"}} {
				w.Go(call[0], func(context.Context, *simtest.Process) error {
					post(call[1])
					post(call[1])
					return nil
				})
			}
		})
		if credited := regexp.MustCompile(`payer +● the server reports`).FindAllString(text, -1); len(credited) != 2 {
			t.Errorf("%s: the payer has %d of 2 reports:\n%s", name, len(credited), text)
		}
	}
}

func TestWorkIsLateAlthoughTheLongerRunFailsOtherwise(t *testing.T) {
	for want, reports := range map[string]bool{"\nlate ": true, "\nnot late ": false} {
		wantAll(t, checked(t, simtest.Options{}, func(w *simtest.World) {
			jobs := w.ExactlyOnce("each job is done once", "report")
			w.Go("cron", func(ctx context.Context, p *simtest.Process) error {
				select {
				case <-ctx.Done():
					return nil
				case <-time.After(10 * time.Minute):
				}
				jobs.Did(p, "reminder")
				jobs.Did(p, "reminder")
				if reports {
					jobs.Did(p, "report")
				}
				return nil
			})
		}), "report: 0 times", want)
	}
}

func mailsOnce() {
	if _, err := os.Stat("claimed"); err != nil && os.WriteFile("claimed", nil, 0o600) == nil {
		time.Sleep(2 * time.Second)
		post("mail/receipt")
	}
}

func TestAProgramWithoutAHandlerDiesOfSIGTERM(t *testing.T) {
	text := checked(t, simtest.Options{Plan: "fault terminate process=mailer point=time.1s span=30s"}, func(w *simtest.World) {
		count(w, "mail", w.AtLeastOnce(receipt, "/receipt"))
		w.Exec("mailer", simtest.Program{Main: mailsOnce})
	})
	wantAll(t, text, "✗ DIES (SIGTERM, not handled)")
	if returns := strings.Count(text, "its main function has returned"); returns != 1 {
		t.Errorf("only the second life returns, but the timeline has %d:\n%s", returns, text)
	}
}
