package mysql

import (
	"database/sql"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/backend/child"
	"github.com/fencepost-sim/fencepost/internal/backend/mysql"
	"github.com/fencepost-sim/fencepost/simtest/simmysql"
)

var scripts = flag.Int("scripts", 200, "how many scripts to compare with an untouched server")

func TestLockstepAnswersAsAnUntouchedServer(t *testing.T) {
	server := simmysql.Start(t, simmysql.Options{Schema: scriptSchema})
	address := startUntouched(t)
	admin := connect(address + "/?timeout=10s")
	defer admin.close()
	var all strings.Builder
	for seed := range *scripts {
		sessions := 2 + seed%2
		var transcript []played
		run(t, server, noFaults, func(db *simmysql.Database) {
			transcript = newPlayer(db.DSN(), sessions).play(generate(seed, sessions, lockingForms))
		})
		// Two waiters that are woken together race on a real server.
		if i := slices.IndexFunc(transcript, func(p played) bool { return p.waiters() > 1 }); i >= 0 {
			transcript = transcript[:i+1]
		}
		// The snapshot holds back the purge, which would race too.
		admin.do("drop database if exists app; create database app; use app;" + scriptSchema + "; start transaction with consistent snapshot")
		compare(t, admin, newPlayer(address+"/app?timeout=10s", sessions), transcript)
		fmt.Fprint(&all, transcript)
	}
	t.Log(strings.Count(all.String(), "\n"), "statements on", admin.do("select version()"))
	expectCoverage(t, all.String(), isWaiting, "error 1213", "error 1062")
}

func compare(t *testing.T, admin session, p *player, transcript []played) {
	var ids []string
	for _, s := range p.sessions {
		ids = append(ids, s.do("select connection_id()"))
	}
	for at, want := range transcript {
		p.send(want.step)
		isSettled := eventually(func() bool {
			for i, answer := range want.answers {
				if answer != isIdle && answer != isWaiting && len(p.pending[i]) == 0 {
					return false
				}
			}
			return want.waiters() == 0 || want.waiters() == countWaiters(admin)
		})
		if got := p.collect(); !isSettled || !slices.Equal(got, want.answers) {
			t.Fatalf("the untouched server answers the last step with %q; settled: %t\n%v", got, isSettled, transcript[:at+1])
		}
	}
	admin.do("kill " + strings.Join(ids, "; kill "))
	for _, s := range p.sessions {
		s.close()
	}
}

func countWaiters(admin session) int {
	_, forRows, _ := strings.Cut(admin.do("show global status like 'Innodb_row_lock_current_waits'"), " ")
	return must(strconv.Atoi(forRows)) + strings.Count(admin.do("show processlist"), "User lock")
}

func eventually(holds func() bool) bool {
	for began := time.Now(); time.Since(began) < 30*time.Second; time.Sleep(time.Millisecond) {
		if holds() {
			return true
		}
	}
	return false
}

// startUntouched starts a server with its default settings, and returns the start of a DSN.
func startUntouched(t *testing.T) string {
	dir, remove, err := child.TempDir("untouched")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { expect(t, "remove", remove(), nil) })
	process := must(child.Start(must(mysql.Untouched(dir))))
	t.Cleanup(func() { expect(t, "kill", process.Kill(), nil) })
	address := "root@unix(" + dir + "/socket)"
	pool := must(sql.Open("mysql", address+"/"))
	defer pool.Close()
	if !eventually(func() bool { return pool.Ping() == nil }) {
		t.Fatal("the untouched server does not start")
	}
	return address
}
