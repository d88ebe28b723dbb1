//go:build fencepost_integration

package servicetest_test

// All harm from one call is one finding, which is named after the step of that call.

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

// counting takes a failed read for a page that does not exist yet, and ignores a failed count.
var counting = changed(onRedisFlow(func(db *redis.Client, step string) error {
	if step == "create" {
		do(db, "hset", "view:1", "page", "home", "count", 0)
		do(db, "hset", "like:1", "page", "home", "count", 0)
		return do(db, "set", "page", "home").Err()
	}
	if !holds(db, "exists", "page") {
		return do(db, "hset", step+":2", "page", "copy", "count", 1).Err()
	}
	do(db, "hincrby", step+":1", "count", 1)
	return nil
}, "/view", "/like"), func(s *servicetest.Service) { s.Setup = flowOf(posting("/create")) })

func TestEachIgnoredErrorIsOneFinding(t *testing.T) {
	found := wantFindings(t, only(faults.LoseCall, faults.Refuse), counting,
		"POST /like loses redis:like:*",
		"POST /view loses redis:view:*",
		"POST /like leaves extra redis:like:*; POST /view leaves extra redis:view:*",
		"a repeat of POST /like affects redis:like:*; a repeat of POST /view affects redis:view:*")
	// The read also fails in a second copy, whose harm is not that of a repeat.
	for _, repeat := range found[3:] {
		if !slices.Equal(repeat.Causes, []string{"no fault"}) {
			t.Error(repeat.Story())
		}
	}
}

// voting takes a second equal vote back, and replaces a vote for the other side.
var voting = onRedisFlow(func(db *redis.Client, step string) error {
	subject, _, _ := strings.Cut(step, "-")
	votes, err := db.LRange(context.Background(), "votes", 0, -1).Result()
	if err != nil {
		return err
	}
	for _, vote := range votes {
		if strings.HasPrefix(vote, `{"for":"`+subject) {
			do(db, "lrem", "votes", 1, vote)
		}
	}
	if vote := `{"for":"` + step + `"}`; !slices.Contains(votes, vote) {
		do(db, "rpush", "votes", vote)
	}
	return do(db, "set", "last:"+subject, step).Err()
}, "/post-up", "/post-down", "/page-up")

func TestLostReplacementIsNotBlamedOnAStepThatAddsOtherRecords(t *testing.T) {
	options := only(faults.LoseCall)
	found := findingsOf(t, options, voting)
	if !slices.Contains(found[0].Approved, "redis:votes lacks its element in: POST /post-down when: failed call to redis") {
		t.Error(printedWithV(t, options, voting))
	}
}

func TestTryThatGoesOnAfterItsRetryIsARaceAndNoLoss(t *testing.T) {
	found := findingsOf(t, only(faults.Stall), voting)
	isLoss := func(f simtest.CrashFinding) bool {
		return strings.Contains(f.Name, " loses ") || strings.Contains(f.Name, "halfway")
	}
	isRace := func(f simtest.CrashFinding) bool {
		return strings.Contains(f.Name, "POST /post-down races with itself on redis:votes")
	}
	if slices.ContainsFunc(found, isLoss) || !slices.ContainsFunc(found, isRace) {
		t.Error(printedWithV(t, only(faults.Stall), voting))
	}
}

// The script is atomic, so a late try does just what a second copy does.
func TestLateTryThatTakesAVoteBackIsAPlainRepeat(t *testing.T) {
	const vote = `
		local had = redis.call('lrem', 'votes', 1, ARGV[1])
		redis.call('lrem', 'votes', 1, ARGV[2])
		return had == 0 and redis.call('rpush', 'votes', ARGV[1]) or 0`
	others := map[string]string{"post-down": "post-up"}
	open := onRedisFlow(func(db *redis.Client, step string) error {
		do(db, "exists", "session")
		return do(db, "eval", vote, 0, `{"for":"`+step+`"}`, `{"for":"`+others[step]+`"}`).Err()
	}, "/post-up", "/post-down", "/page-up")
	var names []string
	for _, f := range findingsOf(t, only(faults.Stall), open) {
		if f.Name != "POST /post-up races with POST /post-down on redis:votes" { // a late vote may replace a newer one
			names = append(names, f.Name)
		}
	}
	slices.Sort(names)
	want := []string{
		"a repeat of POST /page-up affects redis:votes; a repeat of POST /post-down affects redis:votes",
		"a repeat of POST /post-up affects redis:votes", // its late copy also undoes the later vote
	}
	if !slices.Equal(names, want) {
		t.Errorf("%q", names)
	}
}

func TestTryThatEndsEarlyAfterItsRetryHasStoppedHalfway(t *testing.T) {
	open := onRedisFlow(func(db *redis.Client, _ string) error {
		deadline := time.Now().Add(5 * time.Second)
		do(db, "hincrby", "accounts", "ada", -1)
		if time.Now().After(deadline) {
			return context.DeadlineExceeded
		}
		return do(db, "hincrby", "accounts", "bob", 1).Err()
	}, "/transfer")
	if found := findingsOf(t, only(faults.Stall), open); found[0].Name != "POST /transfer stops halfway and loses redis:accounts" {
		t.Error(printedWithV(t, only(faults.Stall), open))
	}
}

func TestPanicsAreToldApartByTheirLines(t *testing.T) {
	open := func(w *simtest.World) servicetest.Service {
		s := onRedisFlow(func(db *redis.Client, _ string) error {
			if do(db, "set", "a", 1).Err() != nil {
				go panic("no store")
			}
			return nil
		}, "/note")(w)
		serve := s.Funcs["api"]
		s.Funcs["api"] = func(ctx context.Context, p *simtest.Process) error {
			context.AfterFunc(ctx, func() { panic("no shutdown") })
			return serve(ctx, p)
		}
		return s
	}
	text := printed(t, only(faults.LoseCall, faults.Refuse, faults.Terminate), open)
	if strings.Count(text, "FAILS: api panics: no store") != 1 || strings.Count(text, "FAILS: api panics: no shutdown") != 1 {
		t.Error(text)
	}
}

func TestNotesAtTheEndShareTwoLines(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: "create table notes (text text)"})
	note := func(ctx context.Context, db *pgx.Conn, _ string) error {
		db.Exec(ctx, "insert into notes values ('hello')")
		return nil
	}
	text := printed(t, likely(faults.LoseCall), postingToPostgres(server, func() sqlHandler { return note }, "/note"))
	mustShow(t, text, "… findings in … runs. -v prints the table, … It was tested on PostgreSQL …\nnot checked: …")
	if strings.Count(text, "tested on") != 1 {
		t.Error(text)
	}
}
