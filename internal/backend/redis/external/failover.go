package external

import (
	"bytes"
	"fmt"
	"regexp"
	"time"

	"github.com/fencepost-sim/fencepost/internal/backend/redis/resp"
)

// history holds the data from before each recent write. It is used only in plans with a failover.
type history struct {
	earlier []resp.Value // oldest first
	current resp.Value
	changes string // the server's count of them, at current
}

const dumpAll = `local all = {}
for db = 0, 15 do
	redis.call('SELECT', db)
	for _, key in ipairs(redis.call('KEYS', '*')) do
		table.insert(all, {db, key, redis.call('PEXPIRETIME', key), redis.call('DUMP', key)})
	end
end
return all`

var changes = regexp.MustCompile(`rdb_changes_since_last_save:\d+`)

// recordWrite takes a snapshot if the data has changed. A script or a transaction is one write, as
// it is for a replica.
func (s *Server) recordWrite(canBeLost bool) {
	h := &s.history
	if s.run.LostWrites == 0 {
		return
	}
	count := changes.FindString(s.admin.Do("INFO", "persistence").Text)
	if count == h.changes {
		return
	}
	if canBeLost {
		h.earlier = append(h.earlier[max(0, len(h.earlier)+1-s.run.LostWrites):], h.current)
	}
	if h.changes, h.current = count, s.admin.Do("EVAL", dumpAll, "0"); h.current.Failed() {
		s.fail(fmt.Errorf("redis-failover cannot copy the data: %s", h.current.Text))
	}
}

// Failover implements resp.Server.
func (s *Server) Failover(writes int, skew time.Duration) {
	h := &s.history
	if kept := max(0, len(h.earlier)-writes); writes < 0 {
		s.admin.Do("FLUSHALL")
	} else if kept < len(h.earlier) {
		s.restore(h.earlier[kept])
		h.earlier = h.earlier[:kept]
	}
	s.admin.Do("SCRIPT", "FLUSH") // scripts are not replicated
	s.skew, s.failovers, s.changed = skew, s.failovers+1, true
	s.recordWrite(false)
}

func (s *Server) restore(snapshot resp.Value) {
	s.admin.Do("FLUSHALL")
	for _, item := range snapshot.Items {
		db, key, expiry, dump := item.Items[0].Text, item.Items[1].Text, item.Items[2].Int(), item.Items[3].Text
		s.admin.post("SELECT", db)
		if reply := s.admin.Do("RESTORE", key, fmt.Sprint(max(0, expiry)), dump, "ABSTTL"); reply.Failed() {
			s.fail(fmt.Errorf("the real Redis cannot restore its data: %s", reply.Text))
		}
	}
}

// markReplica changes the run ID in a reply to INFO, by which clients detect a failover.
func (s *Server) markReplica(info []byte) {
	if _, id, found := bytes.Cut(info, []byte("\nrun_id:")); found && s.failovers > 0 {
		copy(id, fmt.Sprintf("%08x", s.failovers))
	}
}
