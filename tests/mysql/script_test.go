package mysql

// Generated scripts of several sessions.

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

const scriptSchema = `create table a (id int auto_increment primary key, k int, n int, key (k));
	create table b (id int auto_increment primary key, k int unique, n int);
	create table c like a;
	insert into a values (2, 2, 0), (4, 4, 0), (6, 6, 0), (8, 8, 0); insert into b select * from a; analyze table a, b`

// lockingForms has $ for a table, and ? for a number.
var lockingForms = []string{
	"begin", "begin", "commit", "rollback", "set session transaction isolation level read committed",
	"select * from $ order by id", "select * from $ where id = ? for update", "select * from $ where k >= ? order by id lock in share mode",
	"select id from $ order by id limit 1 for update skip locked", "select * from $ where id = ? for update nowait",
	"insert into $ values (?, ?, 0)", "insert into $ (k, n) values (?, 1) on duplicate key update n = n + 1", "replace into $ values (?, ?, 2)",
	"update $ set n = n + 1 where id <= ?", "update $ set n = 1 where k = ?", "delete from $ where id = ?",
	"select get_lock('x', 100)", "select release_lock('x')", "show warnings",
}

type step struct {
	session int
	sql     string
	args    []any // if it has any, it is prepared
}

func generate(seed int, sessions int, forms []string) (script []step) {
	random := rand.New(rand.NewPCG(uint64(seed), 0))
	for i := range sessions {
		script = append(script, step{session: i, sql: "begin"})
	}
	for range 40 {
		table := string("aaabbc"[random.IntN(6)])
		s := step{session: random.IntN(sessions), sql: strings.ReplaceAll(forms[random.IntN(len(forms))], "$", table)}
		isPrepared := random.IntN(2) == 0
		for range strings.Count(s.sql, "?") {
			if number := 1 + random.IntN(9); isPrepared {
				s.args = append(s.args, number)
			} else {
				s.sql = strings.Replace(s.sql, "?", fmt.Sprint(number), 1)
			}
		}
		script = append(script, s)
	}
	return script
}

// player sends steps without waiting for their answers.
type player struct {
	sessions []session
	pending  []chan string // nil for an idle session
}

func newPlayer(dsn string, sessions int) *player {
	p := &player{pending: make([]chan string, sessions)}
	for range sessions {
		p.sessions = append(p.sessions, connect(dsn))
	}
	return p
}

func (p *player) send(s step) {
	answer := make(chan string, 1)
	p.pending[s.session] = answer
	go func() { answer <- p.sessions[s.session].ask(s.sql, s.args...) }()
}

const isIdle, isWaiting = "(idle)", "(waits)"

// collect has each session's new answer, or its state.
func (p *player) collect() (answers []string) {
	for i, pending := range p.pending {
		switch {
		case pending == nil:
			answers = append(answers, isIdle)
		case len(pending) == 0:
			answers = append(answers, isWaiting)
		default:
			answers = append(answers, <-pending)
			p.pending[i] = nil
		}
	}
	return answers
}

// played is a step with what followed it.
type played struct {
	step
	answers []string
}

func (p played) String() string {
	return fmt.Sprintf("%d: %s %v: %q\n", p.session, p.sql, p.args, p.answers)
}

func (p played) waiters() int {
	return len(slices.DeleteFunc(slices.Clone(p.answers), func(answer string) bool { return answer != isWaiting }))
}

// play runs in virtual time, and skips the steps of a session that waits.
func (p *player) play(script []step) (transcript []played) {
	for _, s := range script {
		if p.pending[s.session] == nil {
			p.send(s)
			time.Sleep(300 * time.Millisecond)
			transcript = append(transcript, played{s, p.collect()})
		}
	}
	return transcript
}
