package postgres

// A pool pings a connection before most of its uses. The ping of an idle session changes only its
// row in pg_stat_activity, and drops its unnamed statement. So it needs no turn until somebody may
// notice either.

import (
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

// ping is one that the server has not seen.
type ping struct {
	data []byte
	at   time.Time
}

var pong = []message{encode(&pgproto3.EmptyQueryResponse{}), encode(&pgproto3.ReadyForQuery{TxStatus: 'I'})}

// isPing knows those of pgx and lib/pq.
func (b *batch) isPing() bool {
	m := message(b.data)
	return m[0] == 'Q' && (string(m.body()) == "-- ping\x00" || string(m.body()) == ";\x00")
}

// dropsUnnamed reports whether a request begins by dropping the unnamed statement, as each one of
// lib/pq does.
func (b *batch) dropsUnnamed() bool {
	m := message(b.data)
	return m[0] == 'Q' || (m[0] == 'P' && m.text() == "")
}

// readsActivity also matches the functions behind pg_stat_activity.
func readsActivity(sql string) bool { return strings.Contains(strings.ToLower(sql), "pg_stat_") }

// skipsPing answers a request if it is a ping whose answer is certain. A real one would also
// restart idle_session_timeout.
func (c *session) skipsPing(b *batch) bool {
	if c.skipped.data != nil && c.statements[""] != nil && !b.dropsUnnamed() {
		c.sendPing()
	}
	c.skipped = ping{}
	isIdle := c.synced && c.status == 'I' && c.process.due == never && !c.process.runnable()
	if !b.isPing() || !isIdle || c.store.sendsPings {
		return false
	}
	c.skipped = ping{b.data, time.Now()}
	c.client.Reply(replyOf(pong))
	return true
}

// sendPing makes up for the skipped ping, at its own time. The client already has the answer.
func (c *session) sendPing() {
	c.store.server.setClock(c.skipped.at)
	output := c.process.turn(c.skipped.data, 0)
	isPong := func(m message) bool { return m[0] == 'I' || m[0] == 'Z' }
	c.output = append(c.output, slices.DeleteFunc(output, isPong)...)
	c.skipped = ping{}
}

// sendPings makes up for the last ping of each session, and skips no more.
func (s *store) sendPings() {
	s.sendsPings = true
	for _, c := range s.sessions {
		if c.skipped.data != nil {
			c.sendPing()
		}
	}
}
