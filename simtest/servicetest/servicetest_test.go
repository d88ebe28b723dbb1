//go:build fencepost_integration

package servicetest_test

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

func TestMain(m *testing.M) { simtest.Main(m) }

type (
	opener   = func(*simtest.World) servicetest.Service
	mainFunc = func(context.Context, *simtest.Process) error
)

// only leaves out the columns that a test does not look at.
func only(kinds ...faults.Kind) (options simtest.Options) {
	for _, entry := range slices.Concat(faults.Catalogue, faults.UserCode) {
		if !slices.Contains(kinds, entry.Kind) {
			options.Without = append(options.Without, entry.Kind)
		}
	}
	return options
}

// api returns a service whose one process answers 500 for an error.
func api(serve func(p *simtest.Process, w http.ResponseWriter, r *http.Request) error, paths ...string) servicetest.Service {
	run := func(ctx context.Context, p *simtest.Process) error {
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if err := serve(p, w, r.WithContext(context.Background())); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
		})}
		go server.ListenAndServe()
		<-ctx.Done()
		return server.Shutdown(context.Background())
	}
	service := servicetest.Service{Funcs: map[string]mainFunc{"api": run}, Hosts: []string{"mail.example"}, Recovery: 6 * time.Second}
	for _, path := range paths {
		service.Requests = append(service.Requests, servicetest.Post("http://api"+path, ""))
	}
	return service
}

func onRedis(serve func(db *redis.Client, r *http.Request) error, paths ...string) opener {
	return func(w *simtest.World) servicetest.Service {
		addr := simredis.New(w, simredis.Options{}).Addr()
		return api(func(_ *simtest.Process, _ http.ResponseWriter, r *http.Request) error {
			db := redis.NewClient(&redis.Options{Addr: addr, DB: 3, MaxRetries: -1, DisableIdentity: true})
			defer db.Close()
			return serve(db, r)
		}, paths...)
	}
}

func changed(open opener, change func(*servicetest.Service)) opener {
	return func(w *simtest.World) servicetest.Service {
		service := open(w)
		change(&service)
		return service
	}
}

// mail has a random ID unless it has a key, whose repeats must have one body.
func mail(key string) error {
	id := key
	if key == "" {
		id = rand.Text()
	}
	request, _ := http.NewRequest("POST", "https://mail.example/send", strings.NewReader(`{"id": "`+id+`"}`))
	request.Header.Set("Idempotency-Key", key)
	response, err := (&http.Client{Timeout: 2 * time.Second}).Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return nil
}

// recordsFirst loses its mail, and mailsFirst repeats it.
var (
	recordsFirst = onRedis(func(db *redis.Client, r *http.Request) error {
		if fresh, err := db.HSetNX(r.Context(), "order:7", "paid", time.Now().Unix()).Result(); !fresh {
			return err
		}
		return mail("")
	}, "/pay")
	mailsFirst = onRedis(func(db *redis.Client, r *http.Request) error {
		db.Set(r.Context(), "cache:"+rand.Text(), "a cache", time.Hour)
		return errors.Join(mail("7"), db.Set(r.Context(), "order:7", "paid", 0).Err())
	}, "/pay")
)

const lostMail, repeatedMail = "POST mail.example/send is missing", "POST mail.example/send is repeated"

// wantOutcomes requires that exactly these differences are not approved, under whichever causes,
// and that the plan of each ending leads to it.
func wantOutcomes(t *testing.T, options simtest.Options, open opener, want ...string) *simtest.Report {
	t.Helper()
	report, err := servicetest.Explore(options, open)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, ending := range report.CrashTable.Endings {
		if ending.Approved || ending.Known {
			continue
		}
		if !slices.Contains(got, ending.Difference) {
			got = append(got, ending.Difference)
		}
		isOfEnding := func(f simtest.Failure) bool {
			return f.Violation.Subject == ending.Difference && strings.Contains(f.Violation.What, "\nwhen: "+ending.Cause)
		}
		replay, err := servicetest.Explore(simtest.Options{Plan: ending.Plan}, open)
		if err != nil || !slices.ContainsFunc(replay.Failures, isOfEnding) {
			t.Errorf("%q does not replay: %v", ending.Line, err)
		}
	}
	if !slices.Equal(got, want) || (report.Status == simtest.Failed) != (len(want) > 0) {
		t.Fatalf("%s with %q, want %q in the %s", report.Status, got, want, report.CrashTable)
	}
	return report
}

func mustContain(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Fatalf("want %q in:\n%s", part, text)
		}
	}
}

func TestLostMailIsListedOnceWithItsSmallestPlan(t *testing.T) {
	table := wantOutcomes(t, simtest.Options{}, recordsFirst, lostMail).CrashTable
	e := table.Endings[slices.IndexFunc(table.Endings, func(e simtest.CrashEnding) bool { return e.Cause == "failed call to mail.example" })]
	if e.Plan != "scene host-fails\n" || e.Runs < 2 || table.Cell("in api", "crash").Label() != "MISSING" {
		t.Errorf("%+v in the %s", e, table)
	}
	mustContain(t, table.String(), "POST mail.example/send: 1 new call", "what they refer to: POST mail.example/send.id\n", "length of a run: redis:order:*.paid\n")
}

func TestRepeatGoesWithAKeyOrAnApproval(t *testing.T) {
	long.Only(t)
	wantOutcomes(t, only(faults.Crash), mailsFirst, repeatedMail)
	wantOutcomes(t, only(faults.Crash), changed(mailsFirst, func(s *servicetest.Service) { s.Approved = []string{repeatedMail} }))
	report := wantOutcomes(t, simtest.Options{}, changed(mailsFirst, func(s *servicetest.Service) {
		s.IdempotencyKeys = map[string]string{"mail.example": "Idempotency-Key"}
		s.Replicas = map[string]int{"api": 2}
		s.CallTimeout = 3 * time.Second
	}))
	for _, column := range []string{"no restart", "hung call"} {
		mustContain(t, report.CrashTable.Cell("in api", column).Label(), "ok")
	}
}

func TestSenderThatNeverRetriesLosesItsRequest(t *testing.T) {
	open := changed(onRedis(func(db *redis.Client, r *http.Request) error {
		return db.XAdd(r.Context(), &redis.XAddArgs{Stream: "events", Values: []string{"kind", "push"}}).Err()
	}, "/hook"), func(s *servicetest.Service) { s.SendsOnce = true })
	wantOutcomes(t, only(faults.LoseCall), open,
		`redis:events lacks its element with kind "push"; POST /hook is not accepted`, "POST /hook is not accepted")
}

func TestOldEventThatComesAgainIsNoOtherOrder(t *testing.T) {
	open := onRedis(func(db *redis.Client, r *http.Request) error {
		return db.Set(r.Context(), "plan", r.URL.Path[1:], 0).Err()
	}, "/started", "/ended")
	report := wantOutcomes(t, only(faults.Crash), open, `redis:plan.value is "ended", not "started"`, `redis:plan.value is "started", not "ended"`)
	mustContain(t, report.CrashTable.String(), "the order matters: after POST /ended and then POST /started")
	mustContain(t, report.CrashTable.Endings[0].Diff, "as if the requests had come in another order")
	mustContain(t, report.CrashTable.Cell("all at once", "no fault").Label(), "ok")
}

func TestLoginAndSignatureReachAnyDatabase(t *testing.T) {
	report := wantOutcomes(t, only(faults.Crash), func(w *simtest.World) servicetest.Service {
		s := api(func(p *simtest.Process, w http.ResponseWriter, r *http.Request) error {
			if r.URL.Path == "/login" {
				http.SetCookie(w, &http.Cookie{Name: "user", Value: "ada"})
				return nil
			}
			if len(r.Cookies()) == 0 || r.Header.Get("Signature") == "" {
				return errors.New("forbidden")
			}
			_, err := simmongo.Client(p).Database("shop").Collection("receipts").InsertOne(r.Context(), bson.M{"at": time.Now()})
			return err
		}, "/pay")
		s.Setup = func(_ context.Context, client *http.Client) error {
			_, err := client.Head("http://api/login")
			return err
		}
		s.Requests[0].Prepare = func(r *http.Request) { r.Header.Set("Signature", time.Now().String()) }
		s.Effects = map[string]func(string) int{"receipt": func(string) int { return len(simmongo.Documents[bson.M](w, "receipts")) }}
		return s
	}, "shop/receipts repeats its document")
	mustContain(t, report.CrashTable.String(), "POST /pay is accepted")
}

func TestNamedEffectMustOutlastAnErrorBurst(t *testing.T) {
	const burst = "scene in-order\nlose-request point=http.mail.example count=5"
	for tries, want := range map[int]int{4: 1, 6: 0} {
		report, err := servicetest.Explore(simtest.Options{Plan: burst}, func(*simtest.World) servicetest.Service {
			send := func() {
				for try := 0; try < tries && mail("7") != nil; try++ {
					time.Sleep(time.Second)
				}
			}
			s := api(func(*simtest.Process, http.ResponseWriter, *http.Request) error {
				go send()
				return nil
			}, "/pay")
			mails := 0
			s.Replies = map[string]http.Handler{"mail.example": http.HandlerFunc(func(http.ResponseWriter, *http.Request) { mails++ })}
			s.Effects = map[string]func(string) int{"mail": func(string) int { return mails }}
			s.Approved = []string{lostMail}
			return s
		})
		if err != nil || len(report.Failures) != want || (want > 0 && report.Failures[0].Violation.Property != servicetest.EffectsHappen) {
			t.Error(tries, "tries:", report, err)
		}
	}
}

func TestNoApprovalExcusesANamedEffect(t *testing.T) {
	report, err := servicetest.Explore(simtest.Options{Plan: "scene host-fails"}, changed(recordsFirst, func(s *servicetest.Service) {
		mails := 0
		s.Replies = map[string]http.Handler{"mail.example": http.HandlerFunc(func(http.ResponseWriter, *http.Request) { mails++ })}
		s.Effects = map[string]func(string) int{"mail": func(string) int { return mails }}
		s.Approved = []string{lostMail}
	}))
	if err != nil || len(report.Failures) != 1 || report.Failures[0].Violation.Property != servicetest.EffectsHappen {
		t.Error(report, err)
	}
}

func TestRunThatNeverSettlesIsSaid(t *testing.T) {
	report, err := servicetest.Explore(simtest.Options{Plan: "scene host-fails"}, func(*simtest.World) servicetest.Service {
		return api(func(*simtest.Process, http.ResponseWriter, *http.Request) error {
			go func() {
				for failed := mail("") != nil; failed; time.Sleep(time.Second) {
					_ = mail("")
				}
			}()
			return nil
		}, "/pay")
	})
	if err != nil {
		t.Fatal(err)
	}
	mustContain(t, report.Failures[0].Violation.What, repeatedMail+"; the run does not settle")
}

func TestRequestThatDoesNothingPassesOnlyInPart(t *testing.T) {
	for want, result := range map[string]error{"leave nothing lasting": nil, "not accepted even without a fault": errors.New("no")} {
		open := changed(onRedis(func(*redis.Client, *http.Request) error { return result }, "/pay"), func(s *servicetest.Service) {
			s.Final = []int{http.StatusInternalServerError}
		})
		report := wantOutcomes(t, only(faults.Crash), open)
		mustContain(t, strings.Join(report.Reasons, "\n"), want)
	}
}

func TestInvalidServiceIsNamed(t *testing.T) {
	for want, change := range map[string]func(*servicetest.Service){
		"needs Programs or Funcs":  func(s *servicetest.Service) { s.Funcs = nil },
		"has 0 Requests":           func(s *servicetest.Service) { s.Requests = nil },
		`one of the names ["api"]`: func(s *servicetest.Service) { s.Requests[0].URL = "http://localhost/pay" },
		"Recovery is 0s":           func(s *servicetest.Service) { s.Recovery = 0 },
		`has 2 for "worker"`:       func(s *servicetest.Service) { s.Replicas = map[string]int{"worker": 2} },
		"bare host name":           func(s *servicetest.Service) { s.Hosts = []string{"https://bank.example"} },
		"need Effects":             func(s *servicetest.Service) { s.Deduplicates = true },
		"is no difference":         func(s *servicetest.Service) { s.Approved = []string{"all"} },
		"Setup fails without any fault: denied": func(s *servicetest.Service) {
			s.Setup = func(context.Context, *http.Client) error { return errors.New("denied") }
		},
	} {
		if _, err := servicetest.Explore(simtest.Options{}, changed(mailsFirst, change)); !errors.Is(err, simtest.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

// recorder keeps what a Check prints, and does not fail.
type recorder struct {
	testing.TB
	text strings.Builder
}

func (r *recorder) Error(values ...any)                 { fmt.Fprintln(&r.text, values...) }
func (r *recorder) Errorf(format string, values ...any) { r.Error(fmt.Sprintf(format, values...)) }
func (r *recorder) Log(values ...any)                   { r.Error(values...) }

func TestOutcomeFailsUntilItsFileApprovesIt(t *testing.T) {
	t.Cleanup(func() { os.RemoveAll("testdata") }) // the package has no other data
	t.Setenv("FENCEPOST_FRESH_REPLAY", "off")      // another process would see the file of a later step
	path := filepath.Join("testdata", "simtest", t.Name(), "approved")
	expect := func(want string) {
		t.Helper()
		r := &recorder{TB: t}
		servicetest.Check(r, only(faults.Crash), ignoring(mailsFirst, "redis:cache:*"))
		mustContain(t, r.text.String(), want)
	}
	t.Setenv("FENCEPOST_KEEP", "1")
	t.Setenv("FENCEPOST_APPROVE", "0")
	expect("approve plain repeats\n")
	os.RemoveAll("testdata")
	expect("its approve lines into " + path)
	expect("fails again: " + servicetest.OutcomesAreApproved)
	os.RemoveAll("testdata")
	t.Setenv("FENCEPOST_APPROVE", "1")
	expect("were added to " + path)
	expect("passed: ")
}

// hurried is a test whose -timeout is about to end it.
type hurried struct{ *recorder }

func (hurried) Deadline() (time.Time, bool) { return time.Now(), true }

func TestOutcomesArePrintedBeforeTheTimeout(t *testing.T) {
	t.Setenv("FENCEPOST_BUDGET", "")
	t.Setenv("FENCEPOST_FRESH_REPLAY", "off")
	r := &recorder{TB: t}
	servicetest.Check(hurried{r}, simtest.Options{}, mailsFirst)
	mustContain(t, r.text.String(), "harm      "+repeatedMail)
	mustContain(t, r.text.String(), "came close to -timeout, so it was not replayed")
	mustContain(t, r.text.String(), "some outcomes may be missing, since the test's -timeout was near")
}

func TestReplicasInLockstepAreNoReference(t *testing.T) {
	open := func(w *simtest.World) servicetest.Service {
		options := &redis.Options{Addr: simredis.New(w, simredis.Options{}).Addr()}
		service := api(func(_ *simtest.Process, _ http.ResponseWriter, r *http.Request) error {
			return redis.NewClient(new(*options)).SetNX(r.Context(), "job", "new", 0).Err()
		}, "/pay")
		service.Funcs["worker"] = func(ctx context.Context, p *simtest.Process) error {
			for db := redis.NewClient(new(*options)); ctx.Err() == nil; time.Sleep(time.Second) {
				if db.Get(ctx, "job").Val() == "new" && mail("") == nil {
					db.Set(ctx, "job", p.Name(), 0)
				}
			}
			return nil
		}
		service.Replicas = map[string]int{"worker": 2}
		return service
	}
	wantOutcomes(t, only(faults.Crash), open, repeatedMail)
}

func TestSetupReachesTheReplicaThatIsLeft(t *testing.T) {
	open := changed(onRedis(func(db *redis.Client, r *http.Request) error {
		return db.Set(r.Context(), r.URL.Path, 1, 0).Err()
	}, "/pay"), func(s *servicetest.Service) {
		s.Replicas = map[string]int{"api": 2}
		s.Setup = func(_ context.Context, client *http.Client) error {
			_, err := client.Get("http://api/login")
			return err
		}
	})
	report, err := servicetest.Explore(simtest.Options{Plan: "crash process=api point=time.1s"}, open)
	if err != nil || report.Status != simtest.Passed {
		t.Fatal(report.Failures, err)
	}
}

func TestMigrationThatStaysDirtyKeepsTheProgramDown(t *testing.T) {
	open := func(w *simtest.World) servicetest.Service {
		addr := simredis.New(w, simredis.Options{}).Addr()
		service := api(func(*simtest.Process, http.ResponseWriter, *http.Request) error { return mail("7") }, "/pay")
		service.IdempotencyKeys = map[string]string{"mail.example": "Idempotency-Key"}
		service.Ignore = []string{"redis:*"}
		serve := service.Funcs["api"]
		service.Funcs["api"] = func(ctx context.Context, p *simtest.Process) error {
			db := redis.NewClient(&redis.Options{Addr: addr})
			for table := 'g'; table <= 'z'; table++ {
				db.Exists(ctx, string(table))
			}
			if !db.SetNX(ctx, "dirty", 1, 0).Val() {
				return errors.New("the schema is dirty")
			}
			db.Del(ctx, "dirty")
			db.Ping(ctx)
			return serve(ctx, p)
		}
		return service
	}
	wantOutcomes(t, only(faults.Crash), open, lostMail+"; POST /pay is not accepted")
}

func TestASlowRunKeepsItsOutcome(t *testing.T) {
	defer func(old time.Duration) { simos.LeastOverrun = old }(simos.LeastOverrun)
	simos.LeastOverrun = 0
	t.Setenv("FENCEPOST_BUDGET", "1ns") // a gate sets it
	slowAfterAnError := func(*simtest.World) servicetest.Service {
		service := api(func(*simtest.Process, http.ResponseWriter, *http.Request) error {
			if _, isLost := errors.AsType[*url.Error](mail("7")); !isLost {
				return nil
			}
			block := make([]byte, 1<<20)
			for range 400 {
				block[0] = sha256.Sum256(block)[0]
				time.Sleep(time.Microsecond)
			}
			return nil
		}, "/pay")
		service.SendsOnce = true
		service.Approved = []string{"POST /pay is not accepted"} // of a client that gives up
		return service
	}
	report := wantOutcomes(t, only(faults.LoseCall), slowAfterAnError, lostMail)
	if len(report.NotSimulated) > 0 || report.Cut != "" {
		t.Errorf("not every run was judged: %q %s", report.NotSimulated, report.Cut)
	}
}
