package redis

import (
	"errors"
	"strconv"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
)

// databases is Redis's default number of databases. miniredis has no limit, so snapshots are kept
// in higher-numbered ones, where their keys continue to expire.
const databases = 16

// history tracks a ring of snapshots, one from before each recent write. It is used only in plans
// with a failover.
type history struct {
	depth  int // how many writes the plan can lose
	writes int
	kept   int
}

// snapshot returns the first database number of the snapshot taken before the next write.
func (h *history) snapshot() int { return databases * (1 + h.writes%(h.depth+1)) }

// write runs a command, and records it if it changes anything. A script or a transaction is one
// write, as it is for a replica.
func (s *Store) write(p *peer, command []string) string {
	h := &s.history
	if h.depth == 0 || s.handlers.IsReadOnlyCommand(command[0]) {
		return p.do(command...)
	}
	s.copyAll(0, h.snapshot())
	watcher := s.newPeer(0)
	before := s.watchAll(watcher)
	reply := p.do(command...)
	if watcher.do("MULTI") != ok {
		s.world.Fail(errors.New("redis-failover does not work with RequireAuth or SetError"))
	}
	if command[0] == "FLUSHALL" {
		h.kept = 0 // it has emptied the snapshots too
	} else if isNil(watcher.do("EXEC")) || s.watchAll(watcher) != before {
		h.writes, h.kept = h.writes+1, min(h.kept+1, h.depth)
	}
	return reply
}

func (s *Store) watchAll(watcher *peer) (count int) {
	for db := range databases {
		if keys := s.Data.DB(db).Keys(); len(keys) > 0 {
			watcher.do("SELECT", strconv.Itoa(db))
			watcher.do(append([]string{"WATCH"}, keys...)...)
			count += len(keys)
		}
	}
	return count
}

func (s *Store) copyAll(from, to int) {
	for db := range databases {
		if target := s.Data.DB(to + db); len(target.Keys()) > 0 {
			target.FlushDB()
		}
		for _, key := range s.Data.DB(from + db).Keys() {
			_ = s.Data.Copy(from+db, key, to+db, key) // the key exists
		}
	}
}

// Failover implements backend.Store.
func (s *Store) Failover(fault faults.Fault) {
	h := &s.history
	if fault.Count == faults.All {
		s.Data.FlushAll()
	} else if lost := min(max(1, fault.Count), h.kept); lost > 0 {
		h.writes, h.kept = h.writes-lost, h.kept-lost
		s.copyAll(h.snapshot(), 0)
	}
	if s.skew != 0 {
		s.Data.SetTime(time.Time{})
	}
	s.runID, s.skew = s.runID+"-replica", fault.Span
	s.newPeer(0).do("SCRIPT", "FLUSH") // scripts are not replicated
}
