package simtest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// runPlan runs one plan and returns the messages of its violations.
func runPlan(t *testing.T, plan string, build func(w *simtest.World)) string {
	t.Helper()
	report, err := simtest.Explore(simtest.Options{Plan: plan}, build)
	if err != nil || len(report.NotTriggered) > 0 {
		t.Fatalf("%+v, %v", report, err)
	}
	var violations []string
	for _, failure := range report.Failures {
		violations = append(violations, failure.Violation.What)
	}
	return strings.Join(violations, "; ")
}

// Two goroutines are asleep when their process crashes, and would act on waking.
func TestCrashedProcessHasNoFurtherEffects(t *testing.T) {
	violations := runPlan(t, "fault crash process=a point=driver.insert position=after occurrence=1", func(w *simtest.World) {
		done := w.AtMostOnce("nothing is done")
		w.Go("a", func(ctx context.Context, p *simtest.Process) error {
			c := simmongo.Database(p).Collection("c")
			go func() {
				time.Sleep(time.Second)
				done.Did(p, "told")
				done.Did(p, "told")
			}()
			go func() {
				time.Sleep(time.Second)
				_, _ = c.InsertOne(context.Background(), bson.D{{Key: "_id", Value: "late"}})
			}()
			_, err := c.InsertOne(ctx, bson.D{{Key: "_id", Value: "first"}})
			return err
		})
		w.Go("b", func(context.Context, *simtest.Process) error {
			time.Sleep(time.Minute)
			return nil
		})
		w.Finally("one document", func() error {
			if n := len(simmongo.Documents[bson.D](w, "c")); n != 1 {
				return fmt.Errorf("%d documents", n)
			}
			return nil
		})
	})
	if violations != "" {
		t.Error(violations)
	}
}

// A goroutine of the first incarnation first calls Mongo after the process has restarted.
func TestCrashedIncarnationGetsNoNewClient(t *testing.T) {
	violations := runPlan(t, "fault crash process=a point=http.bank.example position=before occurrence=1 span=5s", func(w *simtest.World) {
		w.Serve("bank.example", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		w.Go("a", func(ctx context.Context, p *simtest.Process) error {
			go func() {
				time.Sleep(10 * time.Second)
				_, _ = simmongo.Database(p).Collection("c").InsertOne(context.Background(), bson.M{"life": p.Life()})
			}()
			response, err := p.HTTPClient().Get("http://bank.example/")
			if err != nil {
				return err
			}
			time.Sleep(time.Minute)
			return response.Body.Close()
		})
		w.Finally("only the second life writes", func() error {
			if all := simmongo.Documents[struct{ Life int }](w, "c"); len(all) != 1 || all[0].Life != 2 {
				return fmt.Errorf("%v", all)
			}
			return nil
		})
	})
	if violations != "" {
		t.Error(violations)
	}
}

// The process writes every second, and is frozen for a minute.
func TestFrozenProcessSendsNothing(t *testing.T) {
	for plan, want := range map[string]string{
		"schedule listed": "the longest pause was 1s",
		"fault freeze process=a point=driver.insert position=before occurrence=3 span=1m": "the longest pause was 1m1s",
	} {
		violations := runPlan(t, plan, func(w *simtest.World) {
			var longest, last time.Duration
			seen := 0
			w.Go("a", func(ctx context.Context, p *simtest.Process) error {
				for i := range 10 {
					short, stop := context.WithTimeout(ctx, 5*time.Second)
					_, _ = simmongo.Database(p).Collection("c").InsertOne(short, bson.D{{Key: "_id", Value: i}})
					stop()
					time.Sleep(time.Second)
				}
				return nil
			})
			w.Always("documents are counted", func() error {
				if n := len(simmongo.Documents[bson.D](w, "c")); n > seen {
					longest, last, seen = max(longest, w.Now()-last), w.Now(), n
				}
				return nil
			})
			w.Finally("the pause is reported", func() error { return fmt.Errorf("the longest pause was %v", longest.Round(time.Second)) })
		})
		if violations != want {
			t.Errorf("%s: %s", plan, violations)
		}
	}
}

// The bank loses a request, or its reply after it has taken the money.
func TestFaultsApplyToHTTPRequests(t *testing.T) {
	bank := func(tries int) func(w *simtest.World) {
		return func(w *simtest.World) {
			charges := 0
			w.Serve("bank.example", http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
				charges++
				out.WriteHeader(http.StatusCreated)
			}))
			w.Go("a", func(ctx context.Context, p *simtest.Process) (err error) {
				for range tries {
					var response *http.Response
					if response, err = p.HTTPClient().Post("https://bank.example/charges", "", strings.NewReader("1")); err == nil {
						return response.Body.Close()
					}
				}
				return nil
			})
			w.Finally("one charge", func() error {
				if charges != 1 {
					return fmt.Errorf("%d charges", charges)
				}
				return nil
			})
		}
	}
	const lost = "fault %s process=a point=http.bank.example position=%s occurrence=1"
	for _, row := range []struct {
		plan, want string
		tries      int
	}{
		{fmt.Sprintf(lost, "lose-reply", "unanswered"), "", 1},
		{fmt.Sprintf(lost, "lose-reply", "unanswered"), "2 charges", 2},
		{fmt.Sprintf(lost, "lose-request", "before"), "0 charges", 1},
		{fmt.Sprintf(lost, "lose-request", "before"), "", 2},
	} {
		if violations := runPlan(t, row.plan, bank(row.tries)); violations != row.want {
			t.Errorf("%s, %d tries: %q", row.plan, row.tries, violations)
		}
	}
}

// Main returns an error while a goroutine still has many writes to make.
func TestGoroutinesStopWhenMainFails(t *testing.T) {
	violations := runPlan(t, "schedule listed", func(w *simtest.World) {
		w.Go("a", func(ctx context.Context, p *simtest.Process) error {
			if p.Life() > 1 {
				return nil
			}
			go func() {
				for i := range 100 {
					_, _ = simmongo.Database(p).Collection("jobs").InsertOne(context.Background(), bson.M{"_id": i})
				}
			}()
			if err := simmongo.Client(p).Ping(ctx, nil); err != nil {
				return err
			}
			return errors.New("no configuration")
		})
		w.Finally("few jobs are written", func() error {
			if n := len(simmongo.Documents[bson.D](w, "jobs")); n == 0 || n > 10 {
				return fmt.Errorf("%d are", n)
			}
			return nil
		})
	})
	if violations != "" {
		t.Error(violations)
	}
}

// One process polls without a pause for the write of another, which crashes first and restarts
// after 5 s.
func TestTimersFireDuringBusyPolling(t *testing.T) {
	violations := runPlan(t, "fault crash process=a point=driver.insert position=before occurrence=1 span=5s", func(w *simtest.World) {
		var found time.Duration
		began := time.Now()
		w.Go("a", func(ctx context.Context, p *simtest.Process) error {
			_, err := simmongo.Database(p).Collection("c").InsertOne(ctx, bson.M{})
			return err
		})
		w.Go("b", func(ctx context.Context, p *simtest.Process) error {
			for ctx.Err() == nil && simmongo.Database(p).Collection("c").FindOne(ctx, bson.M{}).Err() != nil {
			}
			found = time.Since(began)
			return nil
		})
		w.Finally("b finds it when a is back", func() error {
			if found < 5*time.Second || found > 6*time.Second {
				return fmt.Errorf("found after %v", found)
			}
			return nil
		})
	})
	if violations != "" {
		t.Error(violations)
	}
}

// The bank takes 3 s for a charge, and one client times out after 1 s. Other goroutines keep
// running meanwhile, and so does the bank after its client has crashed.
func TestSlowServerBlocksOnlyItsClients(t *testing.T) {
	const crash = "fault crash process=impatient point=driver.insert position=before occurrence=1"
	for _, plan := range []string{"schedule listed", crash} {
		violations := runPlan(t, plan, func(w *simtest.World) {
			began, charged := time.Now(), []time.Duration{}
			w.Serve("bank.example", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
				time.Sleep(3 * time.Second)
				charged = append(charged, time.Since(began).Round(time.Second))
			}))
			seconds := func(p *simtest.Process, name string) {
				for i := range 8 {
					_, _ = simmongo.Database(p).Collection("seconds").InsertOne(context.Background(),
						bson.M{"_id": fmt.Sprint(name, i), "at": time.Since(began).Round(time.Second)})
					time.Sleep(time.Second)
				}
			}
			w.Go("impatient", func(ctx context.Context, p *simtest.Process) error {
				if p.Life() > 1 {
					return nil
				}
				short, stop := context.WithTimeout(ctx, time.Second)
				defer stop()
				request, _ := http.NewRequestWithContext(short, http.MethodPost, "http://bank.example/", nil)
				if _, err := p.HTTPClient().Do(request); !errors.Is(err, context.DeadlineExceeded) {
					return err
				}
				seconds(p, "impatient")
				return nil
			})
			w.Go("patient", func(ctx context.Context, p *simtest.Process) error {
				time.Sleep(time.Second / 2)
				go seconds(p, "patient")
				response, err := p.HTTPClient().Post("http://bank.example/", "", nil)
				if err != nil {
					return err
				}
				time.Sleep(5 * time.Second)
				return response.Body.Close()
			})
			w.Finally("both are charged, one after the other", func() error {
				if fmt.Sprint(charged) != "[3s 6s]" {
					return fmt.Errorf("charged at %v", charged)
				}
				return nil
			})
			w.Finally("nobody waits for the bank but who wants to", func() error {
				all := simmongo.Documents[struct{ At time.Duration }](w, "seconds")
				if want := map[string]int{"schedule listed": 16, crash: 8}[plan]; len(all) != want {
					return fmt.Errorf("%d times, not %d", len(all), want)
				}
				for i, one := range all[1:] {
					if one.At > all[i].At+time.Second {
						return fmt.Errorf("nothing from %v to %v", all[i].At, one.At)
					}
				}
				return nil
			})
		})
		if violations != "" {
			t.Errorf("%s: %s", plan, violations)
		}
	}
}

func TestServerPanicIsAttributedToTheServer(t *testing.T) {
	text, err := explore(t, simtest.Options{}, func(w *simtest.World) {
		w.Never("a wrong answer")
		w.Serve("mail.example", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			panic("no such mailbox")
		}))
		w.Go("worker", func(ctx context.Context, p *simtest.Process) error {
			response, err := p.HTTPClient().Get("https://mail.example/")
			if err != nil {
				return err
			}
			return response.Body.Close()
		})
	})
	if err != nil || !strings.Contains(text, ": the server mail.example panics: no such mailbox, at process_test.go:") ||
		strings.Contains(text, "DIES") {
		t.Errorf("%v, %s", err, text)
	}
}

// The handler panics with http.ErrAbortHandler, which aborts a response on purpose.
func TestAServerMayCutTheConnection(t *testing.T) {
	violations := runPlan(t, "schedule listed", func(w *simtest.World) {
		w.Serve("mail.example", http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
		var got error
		w.Go("worker", func(ctx context.Context, p *simtest.Process) error {
			_, got = p.HTTPClient().Get("https://mail.example/")
			return nil
		})
		w.Finally("the client sees that the connection ended", func() error {
			if !errors.Is(got, io.ErrUnexpectedEOF) {
				return fmt.Errorf("got %v", got)
			}
			return nil
		})
	})
	if violations != "" {
		t.Error(violations)
	}
}

func TestProcessRestartsAfterPanicOrError(t *testing.T) {
	skipUnderRuntime(t)
	violations := runPlan(t, "schedule listed", func(w *simtest.World) {
		lives := 0
		w.Go("a", func(ctx context.Context, p *simtest.Process) error {
			switch lives++; p.Life() {
			case 1:
				panic("no configuration")
			case 2:
				return errors.New("not yet")
			}
			return simmongo.Client(p).Ping(ctx, nil)
		})
		w.Finally("three lives", func() error {
			if lives != 3 || w.Now() > 3*time.Second {
				return fmt.Errorf("%d lives in %v", lives, w.Now())
			}
			return nil
		})
	})
	if violations != "" {
		t.Error(violations)
	}
}

// Main returns right after it satisfies the condition, later than the default limit.
func TestUntilIsCheckedAfterTheLastProcessExits(t *testing.T) {
	report, err := simtest.Explore(simtest.Options{Plan: "schedule listed", Limit: 4 * time.Hour}, func(w *simtest.World) {
		w.Until(func() bool { return len(simmongo.Documents[bson.D](w, "jobs")) == 1 })
		w.Go("a", func(ctx context.Context, p *simtest.Process) error {
			time.Sleep(10 * time.Minute)
			_, err := simmongo.Database(p).Collection("jobs").InsertOne(ctx, bson.D{})
			return err
		})
	})
	if err != nil || len(report.Failures) > 0 {
		t.Errorf("%+v, %v", report, err)
	}
}

func TestTheTimelineShowsARequestThatWasHandledButNotAnswered(t *testing.T) {
	for position, want := range map[string]int{"before": 0, "unanswered": 1} {
		plan := "crash point=http.bank.example span=5s position=" + position
		text, err := explore(t, simtest.Options{Plan: plan}, func(w *simtest.World) {
			w.Serve("bank.example", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
			w.Go("worker", func(_ context.Context, p *simtest.Process) error {
				response, err := p.HTTPClient().Post("http://bank.example/pay", "", nil)
				if err != nil {
					return err
				}
				return response.Body.Close()
			})
			w.Finally("the timeline is printed", func() error { return io.EOF })
		})
		if err != nil || strings.Count(text, "● the server runs POST bank.example/pay → status 200") != want {
			t.Errorf("%s: %v\n%s", position, err, text)
		}
	}
}
