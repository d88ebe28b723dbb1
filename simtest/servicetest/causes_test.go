//go:build fencepost_integration

package servicetest_test

// An approval covers only its causes, so those of a fixed program must leave its bug in sight.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// linesOf returns the endings that are not approved.
func linesOf(t *testing.T, options simtest.Options, open opener, approved ...string) (lines []string) {
	t.Helper()
	report, err := servicetest.Explore(options, changed(open, func(s *servicetest.Service) { s.Approved = approved }))
	if err != nil {
		t.Fatal(err)
	}
	for _, ending := range report.CrashTable.Endings {
		if !ending.Approved {
			lines = append(lines, ending.Line)
		}
	}
	if (report.Status == simtest.Failed) != (len(lines) > 0) {
		t.Fatalf("%s with the %s", report.Status, report.CrashTable)
	}
	return lines
}

// wantOnlyInFaulty approves all outcomes of the fixed program. That must then pass, and the faulty
// one must still have the line.
func wantOnlyInFaulty(t *testing.T, options simtest.Options, program func(fixed bool) opener, want string) {
	t.Helper()
	approved := linesOf(t, options, program(true))
	if left := linesOf(t, options, program(true), approved...); len(left) > 0 {
		t.Errorf("one run has not listed %q", left)
	}
	if left := linesOf(t, options, program(false), approved...); !slices.Contains(left, want) {
		t.Errorf("want %q beside the approvals %q, got %q", want, approved, left)
	}
}

func TestApprovalForACrashDoesNotCoverARepeatWithoutAFault(t *testing.T) {
	wantOnlyInFaulty(t, simtest.Options{}, func(fixed bool) opener {
		return onRedis(func(db *redis.Client, r *http.Request) error {
			if fixed {
				if mine, err := db.SetNX(r.Context(), "lock", 1, 4*time.Second).Result(); !mine {
					return errors.Join(err, errors.New("in progress"))
				}
				if done, err := db.Exists(r.Context(), "done").Result(); done == 1 || err != nil {
					return err
				}
			}
			if err := mail(""); err != nil {
				return err
			}
			return db.Set(r.Context(), "done", 1, 0).Err()
		}, "/pay")
	}, repeatedMail+" when: no fault")
}

func TestApprovalForACrashDoesNotCoverAnOrderlyShutdown(t *testing.T) {
	wantOnlyInFaulty(t, only(faults.Crash, faults.Terminate), func(fixed bool) opener {
		return onRedis(func(db *redis.Client, r *http.Request) error {
			fresh, err := db.SetNX(r.Context(), "idea", 1, 0).Result()
			announce := func() {
				time.Sleep(time.Second)
				_ = mail("")
			}
			switch {
			case fresh && fixed:
				announce()
			case fresh:
				go announce()
			}
			return err
		}, "/pay")
	}, lostMail+" when: shutdown")
}

func TestLosingOneRecordIsNotLosingAll(t *testing.T) {
	wantOnlyInFaulty(t, only(faults.Crash, faults.LoseCall), func(fixed bool) opener {
		return changed(onRedis(func(db *redis.Client, r *http.Request) error {
			if fixed {
				return db.SAdd(r.Context(), "entries", -30, 30).Err()
			}
			return errors.Join(db.SAdd(r.Context(), "entries", -30).Err(), db.SAdd(r.Context(), "entries", 30).Err())
		}, "/transfer"), func(s *servicetest.Service) { s.SendsOnce = true })
	}, "redis:entries lacks one of its elements; POST /transfer is not accepted when: crash")
}

func TestKeyThatStaysBlockedAfterAFailedCallIsAnOutcome(t *testing.T) {
	program := func(fixed bool) opener {
		return changed(onRedis(func(db *redis.Client, r *http.Request) error {
			if mine, err := db.SetNX(r.Context(), "once", "", 2*time.Minute).Result(); !mine {
				if err == nil && db.Exists(r.Context(), "transfer").Val() == 1 {
					return nil
				}
				return errors.New("in progress")
			}
			err := db.HSet(r.Context(), "transfer", "cents", 10).Err()
			if err != nil && fixed {
				db.Del(r.Context(), "once")
			}
			return err
		}, "/pay"), func(s *servicetest.Service) { s.Recovery = 3 * time.Minute })
	}
	const blocked = "POST /pay is refused for long"
	options := only(faults.Crash, faults.LoseCall, faults.LoseReply)
	wantOnlyInFaulty(t, options, program, blocked+" when: failed call to redis")
	table := wantOutcomes(t, options, program(true), blocked).CrashTable
	if e := table.Endings; len(e) != 1 || e[0].Cause != "unknown result of redis" || !strings.Contains(e[0].Diff, "for 1m5") {
		t.Errorf("want only the lost reply, with its time, in the %s", table)
	}
}

func TestAStalledCallIsSlowOnlyIfItSucceeds(t *testing.T) {
	open := onRedis(func(db *redis.Client, r *http.Request) error {
		began := time.Now()
		if mail("") != nil || time.Since(began) > 600*time.Millisecond {
			return db.Set(r.Context(), "late", 1, 0).Err()
		}
		return nil
	}, "/pay")
	for span, want := range map[string]string{"400ms": "no fault", "1s": "slow call to mail.example", "3s": "unknown result of mail.example"} {
		plan := "scene in-order\nstall process=api point=http.mail.example position=unanswered span=" + span
		report, err := servicetest.Explore(simtest.Options{Plan: plan}, open)
		if err != nil || len(report.Failures) != 1 || !strings.Contains(report.Failures[0].Violation.What, "\nwhen: "+want) {
			t.Errorf("%s: want %q, got %v, %v", span, want, report.Failures, err)
		}
	}
}

func TestOutcomesAreListedByCause(t *testing.T) {
	var kinds []string
	lines := linesOf(t, simtest.Options{}, onRedis(func(db *redis.Client, r *http.Request) error {
		if done, err := db.Exists(r.Context(), "done").Result(); done == 1 || err != nil {
			return err
		}
		if err := errors.Join(db.Set(r.Context(), "lease", 1, 2*time.Second).Err(), mail("7")); err != nil {
			return err
		}
		if db.Exists(r.Context(), "lease").Val() == 0 {
			return errors.New("the lease has ended")
		}
		return db.Set(r.Context(), "done", 1, 0).Err()
	}, "/pay"))
	for _, line := range lines {
		_, cause, _ := strings.Cut(line, " when: ")
		kind, _, _ := strings.Cut(cause, " ")
		kinds = append(kinds, kind)
	}
	if got := strings.Join(slices.Compact(kinds), " "); got != "no slow failed unknown crash" {
		t.Error(got, lines)
	}
}

func TestKnownBugPassesUntilItIsGone(t *testing.T) {
	knowing := func(open opener) opener {
		return changed(open, func(s *servicetest.Service) {
			s.Known = []string{lostMail + " when: crash, failed call to mail.example"}
		})
	}
	report := wantOutcomes(t, only(faults.Crash), knowing(recordsFirst))
	mustContain(t, report.CrashTable.String(), "known bug: "+lostMail+" when: crash, failed call to mail.example")
	if label := report.CrashTable.Cell("in api", "crash").Label(); report.Status != simtest.Passed || label != "missing*" {
		t.Errorf("%s, with the cell %s", report.Status, label)
	}
	fixed := changed(mailsFirst, func(s *servicetest.Service) { s.IdempotencyKeys = map[string]string{"mail.example": "Idempotency-Key"} })
	mustContain(t, strings.Join(wantOutcomes(t, only(faults.Crash), knowing(fixed)).Reasons, "\n"), "a known bug is gone, so remove", lostMail)
	shard := only(faults.Crash)
	shard.Shard = "0/2"
	if report := wantOutcomes(t, shard, knowing(fixed)); strings.Contains(report.Warning, "gone") {
		t.Error("a shard cannot know that:", report.Warning)
	}
}

// withFile gives the test a file of approved outcomes, and returns its path.
func withFile(t *testing.T, text string) string {
	t.Cleanup(func() { os.RemoveAll("testdata") }) // the package has no other data
	path := filepath.Join("testdata", "simtest", t.Name(), "approved")
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o777), os.WriteFile(path, []byte(text), 0o666)); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestLineWithoutACauseIsNarrowedInItsPlace(t *testing.T) {
	path := withFile(t, "# Why.\napprove "+repeatedMail+" # so\nignore redis:order:*\n")
	mustContain(t, printed(t, only(faults.Crash), ignoring(mailsFirst, "redis:cache:*")), "passed: ", "These lines are narrower:\napprove "+repeatedMail+" when: no fault\n", "FENCEPOST_APPROVE=1 writes them")
	t.Setenv("FENCEPOST_APPROVE", "1")
	printed(t, only(faults.Crash), ignoring(mailsFirst, "redis:cache:*"))
	got, err := os.ReadFile(path)
	if want := "# Why.\napprove " + repeatedMail + " when: no fault # so\nignore redis:order:*\n"; string(got) != want {
		t.Errorf("got %q, want %q: %v", got, want, err)
	}
}

func TestLineThatMatchesNothingIsNamed(t *testing.T) {
	withFile(t, "approve POST mail.example/* is repeated when: no fault\nignore POST mail.example/Send\napprove "+repeatedMail+" when: no fault, shutdown\n")
	mustShow(t, printed(t, only(faults.Crash), mailsFirst), `matches no outcome: line 1 of the file approved: approve POST mail.example/* is repeated when: no fault
		the nearest outcome: `+repeatedMail+` when: no fault
		matches no outcome: "shutdown" in line 3 …
		matches no table or field: line 2 of the file approved: ignore POST mail.example/Send`)
}

func TestApprovingAccusesNothingOfNotReplaying(t *testing.T) {
	withFile(t, "")
	t.Setenv("FENCEPOST_APPROVE", "1")
	t.Setenv("FENCEPOST_FRESH_REPLAY", "all")
	for _, want := range []string{"were added to", "passed: "} {
		r := &recorder{TB: t}
		servicetest.Check(r, only(faults.Crash), ignoring(mailsFirst, "redis:cache:*"))
		mustContain(t, r.text.String(), want)
		if strings.Contains(r.text.String(), "does not recur") {
			t.Error(r.text.String())
		}
	}
}

var hangUps atomic.Int64 // shared by all runs, so that none replays

func TestOutcomeThatDoesNotReplaySaysSo(t *testing.T) {
	open := onRedis(func(db *redis.Client, r *http.Request) error {
		if first, err := db.SetNX(r.Context(), "tried", 1, 0).Result(); !first {
			n := hangUps.Add(1)
			return errors.Join(err, db.Set(r.Context(), fmt.Sprintf("left:%c%c", 'a'+n%26, 'a'+n/26%26), 1, 0).Err())
		}
		time.Sleep(time.Second)
		return nil
	}, "/pay")
	mustContain(t, printed(t, only(), open), "finding 1: POST /pay leaves extra redis:left:", "It does not replay", " runs. -v prints the table")
}

func TestRefusedRequestStopsTheTestAtOnce(t *testing.T) {
	var runs atomic.Int64
	_, err := servicetest.Explore(simtest.Options{}, func(w *simtest.World) servicetest.Service {
		runs.Add(1)
		return onRedis(func(*redis.Client, *http.Request) error { return errors.New("your role may not pay") }, "/pay")(w)
	})
	if !errors.Is(err, simtest.ErrNothingHappens) || !strings.Contains(err.Error(), `status 500 "your role may not pay"`) || runs.Load() > 4 {
		t.Errorf("after %d runs: %v", runs.Load(), err)
	}
}

func TestFailedSetupShowsItsFirstErrorToo(t *testing.T) {
	_, err := servicetest.Explore(simtest.Options{}, changed(mailsFirst, func(s *servicetest.Service) {
		next := errors.New("the password is too short")
		s.Setup = func(context.Context, *http.Client) (err error) {
			err, next = next, errors.New("the user exists")
			return err
		}
	}))
	mustContain(t, fmt.Sprint(err), "the user exists", "its first try: the password is too short")
}
