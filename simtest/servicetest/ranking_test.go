//go:build fencepost_integration

package servicetest_test

// The bug that a maintainer would fix comes first, in few lines that are all true.

import (
	"cmp"
	"context"
	"log"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// helpdesk has no keys and no transactions. Its one serious bug is the attachment of a reply.
var helpdesk = onRedisFlow(func(db *redis.Client, step string) error {
	addNote := func() error {
		if err := do(db, "rpush", "notes", step).Err(); err != nil {
			return err
		}
		do(db, "hset", "seen", step, "at 9")
		return nil
	}
	if step != "reply" {
		if err := do(db, "rpush", "tickets", step).Err(); err != nil {
			return err
		}
		return addNote()
	}
	if err := addNote(); err != nil {
		return err
	}
	if err := do(db, "set", "attachment", "invoice").Err(); err != nil {
		log.Print("cannot attach with redis://ada:hunter2@db")
	}
	return nil
}, "/mail", "/chat", "/reply")

func onRedisFlow(serve func(db *redis.Client, step string) error, paths ...string) opener {
	return flowing{flow: posting(paths...), serve: func(_ context.Context, db *redis.Client, path string) (string, error) {
		return "", serve(db, path[1:])
	}}.open
}

func likely(kinds ...faults.Kind) simtest.Options {
	options := only(kinds...)
	options.Quick = true
	return options
}

func TestSuccessThatWasALieComesFirstAndDebrisGetsALine(t *testing.T) {
	text := printed(t, likely(faults.LoseCall, faults.Crash), helpdesk)
	mustShow(t, text, `4 findings: 2 told success, 1 left behind, 1 at least once
		finding 1: POST /reply loses redis:attachment
		class told success: …
		code ranking_test.go:… if err := do(db, "set", "attachment", "invoice").Err(); err != nil {
		logs cannot attach with …
		finding 2: … loses a write to redis:seen
		also POST … loses redis:seen; POST … loses redis:seen
		finding 3: … stops halfway and leaves extra redis:tickets (left behind, failed call to redis): …; also in POST …
		finding 4: a repeat of POST /mail affects …; also in POST /chat, POST /reply. Harmless? approve plain repeats`)
	if strings.Count(text, "\nreproduce ") != 2 || strings.Count(text, "\n") > 60 || strings.Contains(text, "hunter2") {
		t.Error(text)
	}
	setFlag(t, "simtest.finding", "POST /chat loses a write to redis:seen")
	mustContain(t, printed(t, likely(faults.LoseCall), helpdesk), "still there")
	setFlag(t, "simtest.finding", "POST /chat stops halfway and leaves extra redis:tickets")
	mustContain(t, printed(t, likely(faults.LoseCall), helpdesk), "class     left behind", "still there")
}

func TestFailFastWaitsForAFindingThatMatters(t *testing.T) {
	setFlag(t, "test.failfast", "true")
	mustShow(t, printed(t, simtest.Options{}, helpdesk), "finding 1: POST /reply loses redis:attachment\n…-failfast has ended the table.")
}

func TestLineForPlainRepeatsCoversNothingElse(t *testing.T) {
	options := likely(faults.LoseCall)
	for line, repeats := range map[string]int{"plain repeats in: POST /chat": 1, "plain repeats": 0} {
		left := findingsOf(t, options, changed(helpdesk, func(s *servicetest.Service) { s.Approved = []string{line} }))
		others := slices.DeleteFunc(slices.Clone(left), func(f simtest.CrashFinding) bool { return f.Severity == "at least once" })
		if len(others) != 3 || len(left) != 3+repeats {
			t.Errorf("%q leaves %d findings, of which %d are no repeats", line, len(left), len(others))
		}
	}
}

func TestLostUpdateOfTwoCopiesIsNoPlainRepeat(t *testing.T) {
	wantRace(t, func(fixed bool) opener {
		return changed(onRedisFlow(func(db *redis.Client, _ string) error {
			do(db, "rpush", "deposits", 5)
			if fixed {
				return do(db, "incrby", "balance", 5).Err()
			}
			balance, _ := do(db, "get", "balance").Int()
			return do(db, "set", "balance", balance+5).Err()
		}, "/deposit"), func(s *servicetest.Service) { s.Approved = []string{"plain repeats"} })
	}, "POST /deposit races with itself on redis:balance")
}

func TestKeyThatNeverExpiresDoesNotHideInALostJob(t *testing.T) {
	open := func(w *simtest.World) servicetest.Service {
		options := redis.Options{Addr: simredis.New(w, simredis.Options{}).Addr(), MaxRetries: -1, DisableIdentity: true}
		return api(func(*simtest.Process, http.ResponseWriter, *http.Request) error {
			db := redis.NewClient(new(options))
			fresh, err := do(db, "setnx", "assigned", 1).Bool()
			if fresh {
				time.AfterFunc(time.Second, func() {
					do(db, "incr", "sends")
					do(db, "expire", "sends", 1800)
					for mail("") != nil {
					}
					do(db, "set", "answered", 1)
				})
			}
			return err
		}, "/assign")
	}
	found := findingsOf(t, likely(faults.Crash), open)
	if len(found) != 2 || found[0].Name != "POST /assign in api sets no expiry on redis:sends" {
		t.Fatalf("want the key, and then the job with all its effects: %+v", found)
	}
	mustContain(t, printed(t, likely(faults.Crash), open), "EXPIRE sends", "it never expires")
	mustContain(t, found[1].Name, "mail.example", "redis:answered")
}

// signIn refuses for good if a read fails. Unless a fix is named, it also takes a failed link for a
// new person.
func signIn(fix string) opener {
	return onRedisFlow(func(db *redis.Client, _ string) error {
		if err := do(db, "sadd", "visits", "ada").Err(); err != nil {
			return err
		}
		if do(db, "exists", "inbox").Err() != nil {
			return errRefused
		}
		err := do(db, "set", "login", "ada").Err()
		if err != nil && fix == "one retry" {
			err = do(db, "set", "login", "ada").Err()
		}
		if fix == "return the error" {
			return err
		}
		return nil
	}, "/signin")
}

func TestCommandSeesATrueFixBesideAnotherFlaw(t *testing.T) {
	const bug, flaw = "POST /signin loses redis:login", "POST /signin is refused with 403"
	options := only(faults.LoseCall, faults.Refuse)
	wantFindings(t, options, signIn(""), bug, flaw)
	setFlag(t, "simtest.finding", bug)
	mustContain(t, answered(t, options, signIn("return the error")), "gone: "+bug, "beside it: "+flaw)
	mustContain(t, printed(t, options, signIn("one retry")), "still there: "+bug)
}

func TestSecondRecordIsNotCalledALoss(t *testing.T) {
	open := onRedisFlow(func(db *redis.Client, step string) error {
		if step == "write" {
			return do(db, "hset", "person:1", "mail", "ada").Err()
		}
		if do(db, "hset", "person:1", "login", "ada").Err() != nil {
			return do(db, "hset", "person:2", "mail", "ada", "login", "ada").Err()
		}
		return nil
	}, "/write", "/signin")
	found := wantFindings(t, likely(faults.LoseCall), open, "POST /signin leaves extra redis:person:*")
	mustContain(t, found[0].Severity, "told success")
}

func TestWorkerThatGivesUpOnPurposeNeedsNoLease(t *testing.T) {
	sender := func(retries bool) opener {
		return flowing{
			flow: posting("/reply"), every: 2 * time.Second,
			serve: func(_ context.Context, db *redis.Client, _ string) (string, error) {
				return "", do(db, "setnx", "message", "pending").Err()
			},
			poll: func(ctx context.Context, db *redis.Client) {
				switch {
				case db.Get(ctx, "message").Val() != "pending":
				case mail("7") == nil:
					do(db, "set", "message", "sent")
					do(db, "set", "answered", 1)
				case !retries:
					do(db, "set", "message", "failed")
				}
			},
		}.open
	}
	found := wantFindings(t, only(), sender(false), "POST /reply in worker loses POST mail.example/send")
	mustContain(t, found[0].Fix, "tries until the call succeeds")
	wantFindings(t, only(), sender(true))
}

func TestWindowHasNoLineOfAMiddleware(t *testing.T) {
	logged := func(next func(*redis.Client, string) error) func(*redis.Client, string) error {
		return func(db *redis.Client, step string) error {
			if err := do(db, "set", "used", 1).Err(); err != nil {
				return err
			}
			return next(db, step)
		}
	}
	route := "/" + strings.Repeat("segment/", 14) + "close"
	text := printed(t, likely(faults.LoseCall), onRedisFlow(logged(func(db *redis.Client, _ string) error {
		db.Set(context.Background(), "closed", 1, 0)
		return nil
	}), route))
	mustContain(t, text, "finding 1: POST /…", "/close loses redis:closed\n", `db.Set(context.Background(), "closed", 1, 0)`)
}

func TestRefusalDuringAnOutageIsNoCrashWindow(t *testing.T) {
	open := onRedisFlow(func(db *redis.Client, _ string) error {
		if do(db, "exists", "agent").Err() != nil {
			return errRefused
		}
		if err := do(db, "sadd", "visits", "ada").Err(); err != nil {
			return err
		}
		return do(db, "set", "reply", "hello").Err()
	}, "/reply")
	found := wantFindings(t, only(faults.LoseCall), open, "POST /reply is refused with 403")
	mustContain(t, strings.Join(found[0].Causes, ", "), "outage")
}

func TestTwoCopiesDoNotTaintTheFindingOfACrash(t *testing.T) {
	open := flowing{
		flow: posting("/reply"), every: 2 * time.Second,
		serve: func(_ context.Context, db *redis.Client, _ string) (string, error) {
			used, err := do(db, "exists", "used").Int()
			if err != nil {
				return "", err
			}
			const script = "redis.call('set', 'used', 1) redis.call('rpush', 'messages', ARGV[1]) return redis.call('rpush', 'pending', 1)"
			return "", do(db, "eval", script, 0, []string{"invoice", "none"}[used]).Err()
		},
		poll: func(ctx context.Context, db *redis.Client) {
			if db.LLen(ctx, "pending").Val() > 0 && mail("") == nil {
				do(db, "lpop", "pending")
			}
		},
	}.open
	found := findingsOf(t, likely(faults.Crash, faults.Stall), open)
	i := slices.IndexFunc(found, func(f simtest.CrashFinding) bool { return strings.Contains(f.Name, "in worker repeats") })
	if len(found) != 3 || i < 0 || slices.Contains(found[i].Causes, "no fault") {
		t.Fatalf("want the race, the repeat, and the crash of the worker: %+v", found)
	}
	mustContain(t, found[i].Fix, "idempotency key")
}

func TestLinkThatIsUsedUpByACrashIsNotCalledASuccess(t *testing.T) {
	open := changed(onRedisFlow(func(db *redis.Client, _ string) error {
		if isNew, err := do(db, "setnx", "used", 1).Bool(); !isNew {
			return cmp.Or(err, errRefused)
		}
		return do(db, "set", "user", "ada").Err()
	}), func(s *servicetest.Service) {
		s.Flow = func(_ context.Context, client *http.Client) error {
			answer, err := client.Get("http://api/confirm")
			if err == nil && answer.StatusCode != http.StatusOK {
				return errRefused
			}
			return err
		}
	})
	text := printed(t, likely(faults.Crash), open)
	mustShow(t, text, "finding 1: GET /confirm …loses redis:user\nclass stuck: …")
	if strings.Contains(text, "told success") {
		t.Error(text)
	}
}

func TestHalfADeletionIsStuckAndItsFixIsSeen(t *testing.T) {
	account := func(deletions ...[]string) opener {
		return onRedisFlow(func(db *redis.Client, step string) error {
			if step == "open" {
				return do(db, "mset", "login", 1, "profile", 1).Err()
			}
			for _, keys := range deletions {
				if db.Del(context.Background(), keys...).Err() != nil {
					return errRefused
				}
			}
			return nil
		}, "/open", "/close")
	}
	const bug, flaw = "POST /close stops halfway and leaves extra redis:profile", "POST /close is refused with 403"
	faulty, fixed := account([]string{"login"}, []string{"profile"}), account([]string{"login", "profile"})
	mustShow(t, printed(t, only(faults.LoseCall), faulty), "finding 1: "+bug+"\nclass stuck: …")
	setFlag(t, "simtest.finding", bug+"; "+flaw)
	mustContain(t, printed(t, only(faults.LoseCall), faulty), "still there")
	mustContain(t, answered(t, only(faults.LoseCall), fixed), "gone: "+bug, "beside it: "+flaw)
}
