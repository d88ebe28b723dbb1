//go:build fencepost_integration

package servicetest_test

// Races between any two requests of a flow.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

// withoutFault returns the findings that need no fault, and the table.
func withoutFault(t *testing.T, open opener) (names []string, table *simtest.CrashTable) {
	t.Helper()
	report, err := servicetest.Explore(only(faults.Stall), open)
	if err != nil || strings.Contains(report.Warning, "not checked") {
		t.Fatal(report, err)
	}
	for _, f := range report.CrashTable.Findings {
		if f.Causes[0] != "no fault" {
			continue
		}
		names = append(names, f.Name)
		if replay, err := servicetest.Explore(simtest.Options{Plan: f.FullPlan}, open); err != nil || replay.Status != simtest.Failed {
			t.Errorf("%s does not replay: %v", f.FullPlan, err)
		}
	}
	return names, report.CrashTable
}

// wantRace requires that the faulty twin has just these findings without a fault, and the other
// none.
func wantRace(t *testing.T, twin func(fixed bool) opener, want ...string) {
	t.Helper()
	if names, table := withoutFault(t, twin(false)); !slices.Equal(names, want) {
		t.Errorf("got %q, want %q in the %s", names, want, table)
	}
	if names, table := withoutFault(t, twin(true)); len(names) > 0 {
		t.Errorf("the correct twin has %q in the %s", names, table)
	}
}

func sendingOnce(f flowing) opener {
	return changed(f.open, func(s *servicetest.Service) { s.SendsOnce = true })
}

// script is a flow of lines such as "GET /text", or "GET /text final" to assert the answer.
func script(lines ...string) func(asker) error {
	return func(ask asker) error {
		for _, line := range lines {
			words := strings.Fields(line)
			answer, err := ask(words[0], words[1])
			if err != nil || (len(words) > 2 && answer != words[2]) {
				return errors.Join(err, errors.New("wrong answer"))
			}
		}
		return nil
	}
}

// wallet loses an update in /pay, and never in /refund. A note must follow a payment.
func wallet(lines ...string) func(bool) opener {
	return func(fixed bool) opener {
		return sendingOnce(flowing{flow: script(lines...), serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
			verb, id, _ := strings.Cut(path[1:], "/")
			if verb == "refund" {
				return id, db.IncrBy(ctx, "sum", 10).Err()
			}
			sum, _ := db.Get(ctx, "sum").Int()
			switch {
			case verb == "pay" && fixed:
				return id, db.Incr(ctx, "sum").Err()
			case verb == "pay":
				return id, db.Set(ctx, "sum", sum+1, 0).Err()
			case verb == "open":
				return "card7", nil
			case sum == 0:
				return "", errRefused
			}
			return fmt.Sprint(sum), nil
		}})
	}
}

func TestAnyTwoStepsRace(t *testing.T) {
	long.Only(t)
	for _, c := range []struct {
		name string
		flow []string
		want string
	}{
		{"the rival needs a step between", []string{"POST /pay", "POST /open", "POST /refund/card7"}, "POST /pay races with POST /refund/card7"},
		{"a step between needs the first", []string{"POST /pay", "POST /note 1", "POST /refund"}, "POST /pay races with POST /refund"},
		{"a read between asserts", []string{"POST /pay", "GET /sum 1", "POST /refund"}, "POST /pay races with POST /refund"},
		{"the later one has the window", []string{"POST /refund", "POST /pay"}, "POST /refund races with POST /pay"},
		{"the answer repeats an ID", []string{"POST /pay/card/4", "POST /refund/card/4"}, "POST /pay/card/* races with POST /refund/card/*"},
	} {
		t.Run(c.name, func(t *testing.T) {
			wantRace(t, wallet(c.flow...), c.want+" on redis:sum")
		})
	}
}

func TestRaceNamesTheHarmOfEitherWinner(t *testing.T) {
	_, table := withoutFault(t, sendingOnce(flowing{flow: posting("/name", "/mail"), serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
		user := map[string]string{"name": "old", "mail": "old"}
		maps.Copy(user, db.HGetAll(ctx, "user").Val())
		user[path[1:]] = "new"
		return "", db.HSet(ctx, "user", "name", user["name"], "mail", user["mail"]).Err()
	}}))
	mustContain(t, table.Findings[0].Story(), `user.name is "old"`, `user.mail is "old"`)
}

func TestLateCopyIsSaidToBeLate(t *testing.T) {
	open := flowing{flow: posting("/light", "/dark"), serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
		return db.Set(ctx, "mode", path, 0).Result()
	}}.open
	mustContain(t, wantFindings(t, only(), open, "a repeat of POST /light affects redis:mode")[0].Note, "after the later steps")
}

func TestKeptPlanOfARaceThatAFixHasRemovedIsObsolete(t *testing.T) {
	twin := func(serve func(ctx context.Context, db *redis.Client) error) opener {
		return flowing{flow: script("GET /views"), serve: func(ctx context.Context, db *redis.Client, _ string) (string, error) {
			return "", serve(ctx, db)
		}}.open
	}
	faulty := twin(func(ctx context.Context, db *redis.Client) error {
		return db.Set(ctx, "views", db.Get(ctx, "views").Val()+"x", 0).Err()
	})
	fixed := twin(func(ctx context.Context, db *redis.Client) error { return db.Append(ctx, "views", "x").Err() })
	_, table := withoutFault(t, faulty)
	race := slices.IndexFunc(table.Findings, func(f simtest.CrashFinding) bool { return f.Window == "in a race" })
	kept := filepath.Join(filepath.Dir(withFile(t, "")), "race.txt")
	if err := os.WriteFile(kept, []byte("# test: "+t.Name()+"\nseed 1\n"+table.Findings[race].FullPlan), 0o600); err != nil {
		t.Fatal(err)
	}
	mustContain(t, printed(t, only(), faulty), "race.txt fails again")
	mustContain(t, printed(t, only(), fixed), "0 findings")
}

// The references have seed 1, so the key has another name in the table.
func TestKeyWithARandomIDIsHeldAtAnySeed(t *testing.T) {
	options := only(faults.Stall)
	options.Seed = 7
	lines := linesOf(t, options, sendingOnce(flowing{flow: posting("/a", "/b", "/c"), serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
		if path == "/a" {
			letters := strings.NewReplacer("2", "g", "3", "h", "4", "i", "5", "j", "6", "k", "7", "l")
			return "", db.Set(ctx, "id", letters.Replace(rand.Text()[:15]), 0).Err()
		}
		key := "file:" + db.Get(ctx, "id").Val()
		count, _ := db.Get(ctx, key).Int()
		return "", db.Set(ctx, key, count+1, 0).Err()
	}}))
	if !slices.Contains(lines, "redis:file:*.value is lower when: no fault") {
		t.Errorf("%q", lines)
	}
}

// The fixed twin has a key for each version of the text.
func TestReadThatFillsACacheRaces(t *testing.T) {
	twin := func(evictsFirst bool, lines ...string) func(bool) opener {
		return func(fixed bool) opener {
			return sendingOnce(flowing{flow: script(lines...), serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
				text, isEdit := strings.CutPrefix(path, "/edit/")
				switch {
				case isEdit && fixed:
					return "", errors.Join(db.Set(ctx, "text", text, 0).Err(), db.Set(ctx, "version", len(text), time.Hour).Err())
				case isEdit && evictsFirst:
					return "", errors.Join(db.Del(ctx, "cache").Err(), db.Set(ctx, "text", text, 0).Err())
				case isEdit:
					return "", errors.Join(db.Set(ctx, "text", text, 0).Err(), db.Del(ctx, "cache").Err())
				}
				key := "cache" + db.Get(ctx, "version").Val()
				if cached, err := db.Get(ctx, key).Result(); err == nil {
					return cached, nil
				}
				text = db.Get(ctx, "text").Val()
				return text, db.Set(ctx, key, text, time.Hour).Err()
			}})
		}
	}
	wantRace(t, twin(true, "POST /edit/final", "GET /text final"), "POST /edit/final races with GET /text on the answer")
	wantRace(t, twin(false, "POST /text", "POST /edit/final", "GET /text final"), "POST /text races with POST /edit/final on the answer")
	wantRace(t, twin(false, "GET /text", "POST /edit/final", "GET /text final"), "POST /edit/final races with GET /text on the answer")
}

func TestReadThatWritesRacesWithItself(t *testing.T) {
	twin := func(fixed bool) opener {
		return flowing{flow: script("GET /verify"), serve: func(ctx context.Context, db *redis.Client, _ string) (string, error) {
			if db.Exists(ctx, "used").Val() == 1 || (!db.SetNX(ctx, "used", 1, 0).Val() && fixed) {
				return "", errRefused
			}
			return "", nil
		}}.open
	}
	wantRace(t, twin, "GET /verify races with itself on the answer")
	if names, table := withoutFault(t, changed(twin(false), func(s *servicetest.Service) { s.SendsOnce = true })); len(names) > 0 {
		t.Errorf("that sender sends no copy: %s", table)
	}
}

func TestRaceBelongsToBothOfItsSteps(t *testing.T) {
	for _, step := range []string{"POST /pay", "POST /refund"} {
		setFlag(t, "simtest.step", step)
		mustContain(t, printed(t, only(faults.Stall), wallet("POST /pay", "POST /refund")(false)), "POST /pay races with POST /refund")
	}
}

// The count is in a key that is not compared, so only the last download shows a lost update.
func TestFlowGoesOnAfterTwoReadsHaveRaced(t *testing.T) {
	wantRace(t, func(fixed bool) opener {
		return flowing{flow: script("GET /file text", "GET /file text", "GET /file gone"), serve: func(ctx context.Context, db *redis.Client, _ string) (string, error) {
			if fixed {
				const take = "local n = redis.call('incr', 'count') redis.call('expire', 'count', 3600) return n > 2 and 'gone' or 'text'"
				return db.Eval(ctx, take, nil).Text()
			}
			count, _ := db.Get(ctx, "count").Int()
			if count >= 2 {
				return "gone", nil
			}
			return "text", db.Set(ctx, "count", count+1, time.Hour).Err()
		}}.open
	}, "GET /file races with itself on the answer", "an overlap of GET /file affects the answer")
}

func TestWriteOfAReadIsNamedAfterThatRead(t *testing.T) {
	const name = "GET /views repeats redis:/views"
	open := flowing{flow: script("POST /page", "GET /views"), serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
		if path == "/page" {
			return db.Set(ctx, path, 1, 0).Result()
		}
		return "", db.Incr(ctx, path).Err()
	}}.open
	wantFindings(t, only(faults.Crash), open, name)
	setFlag(t, "simtest.finding", name)
	mustContain(t, printed(t, only(faults.Crash), open), "still there: "+name)
}

// The last write wins, in keys that are not compared. The flow's assertion is for its own order.
func TestFlowDoesNotGoOnAfterARaceIfAnotherOrderFailsIt(t *testing.T) {
	names, table := withoutFault(t, sendingOnce(flowing{
		serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
			if mode := db.Get(ctx, "mode").Val(); path == "/mode" {
				return mode, nil
			}
			return "", db.Set(ctx, "mode", path[1:], time.Hour).Err()
		},
		flow: script("POST /light", "POST /dark", "GET /mode dark"),
	}))
	if len(names) > 0 {
		t.Error(table)
	}
	mustContain(t, table.String(), "not checked: the later requests after these races", "POST /dark during POST /light", "redis:mode (it expires)")
}

// Only /last can lose an update, and its race with /a is the least promising of 25.
func TestRaceThatIsLeftOutIsNamedAndCanBeAskedFor(t *testing.T) {
	open := sendingOnce(flowing{
		flow: posting("/a", "/b", "/c", "/d", "/e", "/last"),
		serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
			sum, _ := db.HGet(ctx, "counts", "/a").Int()
			if path == "/last" {
				return "", db.HSet(ctx, "counts", "/a", sum+1).Err()
			}
			return "", db.HIncrBy(ctx, "counts", path, 1).Err()
		},
	})
	names, table := withoutFault(t, open)
	if len(names) > 0 {
		t.Fatal(table)
	}
	mustContain(t, table.String(), "not raced unless -simtest.step", "POST /a during POST /last")

	const name = "POST /a races with POST /last on redis:counts"
	const plan = "scene step-1-overtakes-in-step-6\nstall process=api point=redis.hset position=before span=1s"
	if replay, err := servicetest.Explore(simtest.Options{Plan: plan}, open); err != nil || replay.Status != simtest.Failed {
		t.Error("its plan does not replay:", replay, err)
	}
	t.Run("by its step", func(t *testing.T) {
		setFlag(t, "simtest.step", "POST /last")
		mustContain(t, printed(t, only(faults.Stall), open), name, "-simtest.only 'step-1-overtakes-in-step-6, ")
	})
	setFlag(t, "simtest.finding", name)
	mustContain(t, printed(t, only(faults.Stall), open), "still there: "+name)
}

// Each step answers with the count that it has seen, so a race changes the answer of the first.
func TestFlowThatGotAWrongAnswerInAdvanceIsSaidToStop(t *testing.T) {
	names, table := withoutFault(t, sendingOnce(flowing{
		flow: script("POST /a", "POST /b", "GET /count"),
		serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
			if count := db.Get(ctx, "count").Val(); path == "/count" {
				return count, nil
			}
			return strings.Repeat("x", int(db.Incr(ctx, "count").Val())), nil
		},
	}))
	if len(names) > 0 {
		t.Error(table)
	}
	mustContain(t, table.String(), "another answer in advance: POST /b during POST /a")
}

// Every first row has the ID 1. An edit repeats it in its answer, and a copy answers with its own.
func TestAnswerThatRepeatsASerialIDDoesNotPreventARace(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table notes (id serial, edits int); create table copies (id serial)"})
	twin := func(second, key string) func(bool) opener {
		return func(fixed bool) opener {
			return func(w *simtest.World) servicetest.Service {
				url := server.In(w).URL()
				serve := func(ctx context.Context, _ *redis.Client, path string) (id string, err error) {
					conn, err := pgx.Connect(ctx, url)
					if err != nil {
						return "", err
					}
					defer conn.Close(ctx)
					if path == "/new" {
						err = conn.QueryRow(ctx, "insert into notes (edits) values (0) returning id::text").Scan(&id)
						return id, err
					}
					var edits string
					if err := conn.QueryRow(ctx, "select id::text, edits::text from notes").Scan(&id, &edits); err != nil {
						return "", err
					}
					if fixed {
						edits = "edits"
					}
					_, err = conn.Exec(ctx, "update notes set edits = 1 + "+edits)
					if path == "/copy" && err == nil {
						err = conn.QueryRow(ctx, "insert into copies default values returning id::text").Scan(&id)
					}
					return id, err
				}
				return sendingOnce(flowing{serve: serve, flow: func(ask asker) (err error) {
					var id string
					for _, target := range []string{"/new", second + "?note=", "/tag?" + key + "="} {
						if id, err = ask("POST", target+id); err != nil {
							return err
						}
					}
					return nil
				}})(w)
			}
		}
	}
	wantRace(t, twin("/edit", "ids"), "POST /edit races with POST /tag on notes")
	for _, key := range []string{"ids", "note"} {
		names, table := withoutFault(t, twin("/copy", key)(false))
		if len(names) > 0 {
			t.Errorf("no client has that ID yet: %s", table)
		}
		mustContain(t, table.String(), "seems to use an answer", "POST /copy and POST /tag")
	}
}
