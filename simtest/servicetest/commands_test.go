//go:build fencepost_integration

package servicetest_test

// The command of a finding looks for that finding, and reports whatever else it meets.

import (
	"net/http"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// wantCommand requires that a finding prints a command, which finds the faulty twin's bug.
// It returns what that command prints for the fixed twin.
func wantCommand(t *testing.T, options simtest.Options, twin func(fixed bool) opener, want string) string {
	t.Helper()
	mustContain(t, printedWithV(t, options, twin(false)), "-simtest.finding '"+want+"'")
	setFlag(t, "simtest.finding", want)
	mustContain(t, printed(t, options, twin(false)), "still there: "+want)
	text := answered(t, options, twin(true))
	if strings.Contains(text, "still there") {
		t.Errorf("the fixed twin still has %q:\n%s", want, text)
	}
	return text
}

// paging stores an alert and sends a mail. The faulty twin tries both again if the write fails.
func paging(fixed bool) opener {
	return changed(onRedisFlow(func(db *redis.Client, _ string) error {
		if fixed {
			if err := do(db, "set", "alert", 1).Err(); err != nil {
				return err
			}
			return mail("")
		}
		for {
			if err := mail(""); err != nil {
				return err
			}
			if do(db, "set", "alert", 1).Err() == nil {
				return nil
			}
		}
	}, "/remark"), withoutKeys)
}

func TestPlainRepeatIsNotTheRepeatThatWasFixed(t *testing.T) {
	const bug, plain = "POST /remark repeats POST mail.example/send", "a repeat of POST /remark affects POST mail.example/send"
	options := only(faults.LoseCall)
	wantFindings(t, options, paging(false), bug, plain)
	for _, name := range []string{bug, bug + " (at least once, failed call to redis)"} {
		setFlag(t, "simtest.finding", name)
		mustContain(t, printed(t, options, paging(false)), "still there: "+name)
		mustContain(t, answered(t, options, paging(true)), "gone: "+name, "beside it: "+plain)
	}
}

// The fix repeats the second write until it succeeds, which does not help after a crash.
func TestCommandTellsItsCauseFromAnother(t *testing.T) {
	twin := func(fixed bool) opener {
		return onRedisFlow(func(db *redis.Client, _ string) error {
			if isNew, err := do(db, "setnx", "seen", 1).Bool(); !isNew {
				return err
			}
			err := do(db, "set", "order", 1).Err()
			for fixed && err != nil {
				err = do(db, "set", "order", 1).Err()
			}
			return err
		}, "/pay")
	}
	const name = "POST /pay stops halfway and loses redis:order"
	const command = name + " (told success, failed call to redis)"
	text := wantCommand(t, only(faults.LoseCall, faults.Crash), twin, command)
	mustContain(t, text, "gone: "+command, "another cause does the same harm: "+name+" when: crash")
}

// importing marks its batch as busy in memory, and the faulty twin keeps the mark if the write
// fails. Both twins refuse the batch if they cannot read the tenant.
func importing(fixed bool) opener {
	return func(w *simtest.World) servicetest.Service {
		isBusy := false
		return onRedisFlow(func(db *redis.Client, _ string) error {
			if do(db, "exists", "tenant").Err() != nil || isBusy {
				return errRefused
			}
			err := do(db, "set", "batch", 1).Err()
			isBusy = err != nil && !fixed
			return err
		}, "/batch")(w)
	}
}

func TestBlockedRetryIsNotTheRefusalOfAFailedRead(t *testing.T) {
	const flaw = "POST /batch is refused with 403"
	const bug = "a retry of " + flaw
	options := only(faults.LoseCall)
	wantFindings(t, options, importing(false), bug, flaw)
	wantFindings(t, options, importing(true), flaw)
	text := wantCommand(t, options, importing, bug+" (stuck, failed call to redis)")
	mustContain(t, text, "gone: "+bug, "beside it: "+flaw)
}

// The first use creates the document, and a double click of that is harmless. Two later changes
// lose one, in the same lines.
func TestHeadlineAndCommandAreOfTheRaceThatIsShown(t *testing.T) {
	twin := func(fixed bool) opener {
		return forUsers(func() userHandler {
			return func(db *redis.Client, r *http.Request) (string, error) {
				doc, key := db.Get(r.Context(), "doc").Val(), r.FormValue("key")
				switch {
				case key == "" && doc == "new":
					return "", errRefused
				case key == "":
					return "", do(db, "set", "doc", "new").Err()
				case fixed:
					return "", do(db, "append", "doc", " "+key).Err()
				}
				return "", do(db, "set", "doc", doc+" "+key).Err()
			}
		}, "POST /doc", "POST /doc?key=left", "POST /doc?key=right")
	}
	options := only(faults.Stall)
	found := findingsOf(t, options, twin(false))[0]
	const name = "POST /doc races with another user on redis:doc"
	if found.Headline != name || !strings.Contains(found.Harms[0], "redis:doc") {
		t.Fatalf("got the headline %q for the harm %q, want %q", found.Headline, found.Harms, name)
	}
	mustContain(t, wantCommand(t, options, twin, name+" (wrong without a fault)"), "gone: "+name)
}

// Both twins send a second mail after a crash, which is not the command's question.
func TestCommandMakesFewRunsAndAnswersOnlyItsQuestion(t *testing.T) {
	const name = "POST /remark repeats POST mail.example/send (at least once, failed call to redis)"
	all := simtest.Options{Exclude: []simtest.Exclusion{{Peer: "mail.example"}}}
	runs := 0
	fixed := changed(paging(true), func(*servicetest.Service) { runs++ })
	printed(t, all, fixed)
	whole := runs
	runs = 0
	setFlag(t, "simtest.finding", name)
	setFlag(t, "simtest.only", "in-order, lost request")
	if text := printed(t, all, paging(false)); !strings.HasPrefix(text, "still there: "+name+"\n") {
		t.Errorf("the faulty twin's output begins otherwise:\n%s", text)
	}
	shown := followed(t)
	if text := printed(t, all, fixed); text != "" || !strings.Contains(shown(), ": gone: "+name) {
		t.Errorf("the fixed twin fails, or is not told so:\n%s%s", shown(), text)
	}
	if 2*runs > whole {
		t.Errorf("the command makes %d of %d runs", runs, whole)
	}
}
