//go:build fencepost_integration

package servicetest_test

// One bug is one finding, and its lines in the gate cover that bug and no other.

import (
	"context"
	"errors"
	"log"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

func findingsOf(t *testing.T, options simtest.Options, open opener) []simtest.CrashFinding {
	t.Helper()
	report, err := servicetest.Explore(options, open)
	if err != nil {
		t.Fatal(err)
	}
	failing := slices.DeleteFunc(report.CrashTable.Findings, func(f simtest.CrashFinding) bool { return f.IsKnown })
	if (report.Status == simtest.Failed) != (len(failing) > 0) {
		t.Fatalf("%s with the %s", report.Status, report.CrashTable)
	}
	return failing
}

func wantFindings(t *testing.T, options simtest.Options, open opener, want ...string) []simtest.CrashFinding {
	t.Helper()
	findings := findingsOf(t, options, open)
	var got []string
	for _, f := range findings {
		got = append(got, f.Name)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("the findings are %q, want %q", got, want)
	}
	return findings
}

func knowing(findings []simtest.CrashFinding, open opener) opener {
	return changed(open, func(s *servicetest.Service) {
		for _, f := range findings {
			s.Known = append(s.Known, f.Known)
		}
	})
}

func approving(findings []simtest.CrashFinding, open opener) opener {
	return changed(open, func(s *servicetest.Service) {
		for _, f := range findings {
			s.Approved = append(s.Approved, f.Approved...)
		}
	})
}

// handling returns an application of the yardstick's kind, without a worker.
func handling(handle func(s *session, step string), steps ...string) opener {
	return changed(application{steps: steps, handle: handle}.open(), func(s *servicetest.Service) { s.Recovery = 6 * time.Second })
}

func TestLostMailOfOneStepHidesNoneOfAnother(t *testing.T) {
	losingIn := func(lossy ...string) opener {
		return handling(func(s *session, step string) {
			if s.create(step, "ada") || !slices.Contains(lossy, step) {
				s.callOnce("mail.example/send", step)
			}
		}, "signup", "invoice")
	}
	for _, options := range []simtest.Options{only(faults.Crash), only()} { // the second loses both mails in one run
		old := wantFindings(t, options, losingIn("signup"), "POST /signup loses POST mail.example/send")
		for _, covering := range []func([]simtest.CrashFinding, opener) opener{knowing, approving} {
			wantFindings(t, options, covering(old, losingIn("signup")))
			wantFindings(t, options, covering(old, losingIn("signup", "invoice")), "POST /invoice loses POST mail.example/send")
		}
	}
}

func TestLinesSurviveOrdinaryChanges(t *testing.T) {
	before := handling(func(s *session, _ string) {
		if s.create("orders", "book") {
			s.set("jobs", "charge", bson.M{"state": "ready"})
			s.set("orders", "book", bson.M{"status": "paid"})
		}
	}, "pay")
	after := handling(func(s *session, step string) {
		if step == "browse" {
			s.create("jobs", "index")
		} else if s.create("orders", "book") {
			s.read("prices", "book")
			s.set("jobs", "charge", bson.M{"state": "ready", "area": "default"})
			s.set("orders", "book", bson.M{"status": "paid", "paid_at": time.Now()})
		}
	}, "browse", "pay")
	old := wantFindings(t, only(faults.Crash), before, "POST /pay stops halfway and loses jobs, orders")
	wantFindings(t, only(faults.Crash), knowing(old, after))
	wantFindings(t, only(faults.Crash), approving(old, after))
}

func TestKnownLineCoversWhatFollowsButNoFurtherWindow(t *testing.T) {
	shipping := func(in string) opener {
		return handling(func(s *session, step string) {
			isDue := step == "ship" && s.read("log", "book") != document{}
			if step == "pay" && s.create("orders", "book") {
				s.create("log", "book")
				isDue = true
			}
			if isDue && step == in {
				s.create("parcels", "book")
			}
		}, "pay", "ship")
	}
	old := findingsOf(t, only(faults.Crash), shipping(""))
	wantFindings(t, only(faults.Crash), knowing(old, shipping("ship")))
	wantFindings(t, only(faults.Crash), approving(old, shipping("ship")), old[0].Name)
	wantFindings(t, only(faults.Crash), knowing(old, shipping("pay")), "POST /pay stops halfway and loses parcels")
}

func TestWrongValueAndItsCopiesAreOneFinding(t *testing.T) {
	wantFindings(t, only(faults.LoseCall), onRedis(func(db *redis.Client, r *http.Request) error {
		plan := "paid"
		if db.Exists(r.Context(), "trial").Err() != nil {
			plan = "free"
		}
		return errors.Join(db.Set(r.Context(), "plan", plan, 0).Err(), db.Set(r.Context(), "badge", plan, 0).Err())
	}, "/join"), "POST /join changes redis:plan")
}

func TestRenamedRouteIsNoFixedBug(t *testing.T) {
	withFile(t, "  a bug?    known POST /old stops halfway and loses redis:order when: crash or rarer\n")
	text := printed(t, only(faults.Crash), twoWrites)
	mustContain(t, text, "finding 1: POST /pay", "matches no outcome: line 1")
	if strings.Contains(text, "is gone") {
		t.Error(text)
	}
}
func TestOutageIsRarerThanOneFailedCall(t *testing.T) {
	trying := func(tries int) opener {
		return onRedis(func(db *redis.Client, r *http.Request) error {
			for try := 0; try < tries && db.Set(r.Context(), "notice", 1, 0).Err() != nil; try++ {
				time.Sleep(100 * time.Millisecond)
			}
			return nil
		}, "/notes")
	}
	options := only(faults.LoseCall, faults.Refuse)
	old := findingsOf(t, options, trying(3))
	if len(old) != 1 || old[0].Known != "POST /notes loses redis:notice when: outage or rarer" {
		t.Fatalf("%+v", old)
	}
	wantFindings(t, options, approving(old, trying(1)), old[0].Name)
	worse := wantFindings(t, options, knowing(old, trying(1)), old[0].Name)
	mustContain(t, worse[0].Note, "A known line covers this bug in other runs")
	mustContain(t, printed(t, options, knowing(worse, trying(3))), `now needs a rarer cause, so write "outage or rarer"`)
	wantFindings(t, options, changed(trying(3), func(s *servicetest.Service) {
		s.Approved = []string{"redis:notice lacks its element when: failed call to redis"}
	}))
}

func TestRepeatIsOneFindingAndWhatElseIsMissingAnother(t *testing.T) {
	appending := func(collections ...string) opener {
		return handling(func(s *session, _ string) {
			for _, collection := range collections {
				s.appendOnceIf("", collection, "rent")
			}
		}, "transfer")
	}
	if lines := linesOf(t, simtest.Options{}, appending("debits")); len(lines) != 1 || !strings.HasSuffix(lines[0], "when: no fault") {
		t.Errorf("want one outcome, without a fault: %q", lines)
	}
	both := appending("debits", "credits")
	found := wantFindings(t, only(faults.Crash), both, "POST /transfer stops halfway and leaves extra debits", "a repeat of POST /transfer affects credits, debits")
	wantFindings(t, only(faults.Crash), approving(found[1:], both), found[0].Name)
	wantFindings(t, only(faults.Crash), knowing(found[1:], both), found[0].Name)
}

func TestAnOlderPlanIsJudgedAsAnyOther(t *testing.T) {
	open := changed(mailsFirst, func(s *servicetest.Service) { s.Approved = []string{repeatedMail + " when: no fault"} })
	const plan = "scene in-order\ncrash process=api point=http.mail.example position=unanswered span=1s"
	const released = "rules wait-for-jobs checkup store-timers skip-idle join-approvals\n"
	for plan, want := range map[string]simtest.Status{plan: simtest.Passed, released + plan: simtest.Passed} {
		if report, err := servicetest.Explore(simtest.Options{Plan: plan}, open); err != nil || report.Status != want {
			t.Errorf("want %s for %q, got %v, %v", want, plan, report, err)
		}
	}
}

func TestKnownBugIsListedBesideAWiderApproval(t *testing.T) {
	text := printed(t, only(faults.Crash), changed(recordsFirst, func(s *servicetest.Service) {
		s.Approved = []string{lostMail}
		s.Known = []string{lostMail + " when: crash"}
	}))
	mustContain(t, text, "known bug: "+lostMail+" when: crash", "approve "+lostMail+" when: failed call to mail.example\n")
}

func TestAllFindingsCanBeRecordedAsKnown(t *testing.T) {
	path := withFile(t, "")
	t.Setenv("FENCEPOST_APPROVE", "known")
	printed(t, only(faults.Crash), recordsFirst)
	got, err := os.ReadFile(path)
	if string(got) != "known POST /pay loses POST mail.example/send when: failed call or rarer\n" {
		t.Fatalf("got %q: %v", got, err)
	}
	t.Setenv("FENCEPOST_APPROVE", "")
	mustContain(t, printed(t, only(faults.Crash), recordsFirst), "passed: ", "0 findings in ", "and 1 known bug")
}

func TestWindowSaysThatTheProcessExits(t *testing.T) {
	open := onRedis(func(db *redis.Client, r *http.Request) error {
		if fresh, err := db.SetNX(r.Context(), "note", 1, 0).Result(); !fresh {
			return err
		}
		if err := db.Exists(r.Context(), "muted").Err(); err != nil {
			log.Fatal(err)
		}
		db.Set(r.Context(), "cache", 1, time.Hour)
		for db.LPush(r.Context(), "notice", 1).Err() != nil {
			time.Sleep(time.Second)
		}
		return nil
	}, "/notes")
	mustShow(t, printed(t, only(faults.LoseCall), open), `if a call of api fails, and api exits
		EXISTS muted fails: …
		LPUSH notice 1 never sent`)
}

func TestLongListsOfFieldsFitAScreen(t *testing.T) {
	report := wantOutcomes(t, only(), handling(func(s *session, _ string) {
		times := bson.M{}
		for letter := 'a'; letter <= 'z'; letter++ {
			times["opened_"+string(letter)] = time.Now()
		}
		s.set("notes", "first", times)
	}, "notes"))
	mustContain(t, report.CrashTable.String(), "notes.opened_h, and 18 more")
}

func TestNeitherASetSequenceNorAPingIsReported(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table invoices (id bigint, buyer text unique)"})
	statements := map[string]string{
		"/open":    "create sequence if not exists numbers; select setval('numbers', (select count(*) + 1 from invoices), false)",
		"/invoice": "insert into invoices values (nextval('numbers'), 'ada') on conflict do nothing",
	}
	report := wantOutcomes(t, only(faults.LoseCall), func(w *simtest.World) servicetest.Service {
		url := server.In(w).URL()
		service := api(func(_ *simtest.Process, _ http.ResponseWriter, r *http.Request) error {
			conn, err := pgx.Connect(r.Context(), url)
			if err != nil {
				return err
			}
			defer conn.Close(r.Context())
			return pgx.BeginFunc(r.Context(), conn, func(tx pgx.Tx) error {
				_, err := tx.Exec(r.Context(), statements[r.URL.Path])
				return err
			})
		})
		service.Funcs["monitor"] = func(ctx context.Context, _ *simtest.Process) error {
			conn, err := pgx.Connect(ctx, url)
			for ; err == nil; time.Sleep(2 * time.Second) {
				err = conn.Ping(ctx)
			}
			return err
		}
		service.Flow = application{steps: []string{"open", "invoice"}}.flow
		return service
	})
	if text := report.CrashTable.String(); strings.Contains(text, "postgres.ping") {
		t.Error(text)
	}
}

func TestRecordThatAStepRewritesIsLostByThatStep(t *testing.T) {
	open := handling(func(s *session, step string) {
		if step == "rebuild" {
			s.do(func() error { return s.db.Collection("totals").FindOneAndDelete(s.ctx, struct{}{}).Err() })
			s.ignoringErrors(func() { s.create("totals", "day") })
			return
		}
		s.create("totals", "day")
	}, "add", "rebuild")
	wantFindings(t, only(faults.LoseCall), open, "POST /rebuild loses totals")
}
