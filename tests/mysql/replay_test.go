package mysql

import (
	"flag"
	"fmt"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/backend/child"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmysql"
)

var (
	plans     = flag.Int("plans", 1000, "how many plans to replay")
	busyLoops = flag.Int("busy-loops", runtime.NumCPU(), "how many processes load the machine during the replays")
)

// The second pass has another server, another order and busy cores.
func TestPlansReplayExactly(t *testing.T) {
	forms := slices.Concat(lockingForms, []string{
		"select now(6), sysdate(6), rand(), uuid(), uuid_short(), connection_id()", "select sleep(? / 5)",
		"set innodb_lock_wait_timeout = 1, lock_wait_timeout = 2", "insert into $ (n) select x.n from a x, b y limit 20",
		"explain select * from a join b using (k) join c using (k) join a d using (k) where a.id > ?",
	})
	withDDL := slices.Concat(forms, []string{"alter table $ add key (n)", "truncate $", "lock tables $ write", "unlock tables"})
	replay := func(server *simmysql.Server, seed int) (transcript string) {
		script := generate(seed, 4, forms)
		if seed%10 == 0 {
			script = generate(seed, 4, withDDL)
		}
		fault := []string{"crash span=1s position=unanswered", "mysql-failover position=after", "stall span=2s position=before"}[seed%3]
		plan := simtest.Options{Seed: uint64(seed), Plan: "schedule seeded\nfault " + fault + " process=client point=mysql.select.a occurrence=3"}
		report := run(t, server, plan, func(db *simmysql.Database) { transcript += fmt.Sprint(newPlayer(db.DSN(), 4).play(script)) })
		return transcript + report.Journal.Hash()
	}
	var first []string
	server := simmysql.Start(t, simmysql.Options{Schema: scriptSchema})
	for seed := range *plans {
		first = append(first, replay(server, seed))
	}
	expectCoverage(t, strings.Join(first, ""), isWaiting, "error 1213", "error 1205", "disconnected")

	server = simmysql.Start(t, simmysql.Options{Schema: scriptSchema})
	for range *busyLoops {
		load := must(child.Start(exec.Command("sh", "-c", "while :; do :; done")))
		defer load.Kill()
	}
	for seed, want := range slices.Backward(first) {
		if got := replay(server, seed); got != want {
			t.Fatalf("plan %d:\n%s\nat first:\n%s", seed, got, want)
		}
	}
}

func expectCoverage(t *testing.T, transcripts string, answers ...string) {
	t.Helper()
	for _, answer := range answers {
		count := strings.Count(transcripts, answer)
		t.Logf("%s: %d times", answer, count)
		if count == 0 {
			t.Errorf("no script has the answer %s", answer)
		}
	}
}
