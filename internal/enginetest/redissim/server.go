package redissim

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/protocol/record"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
)

// Options configures a Server.
type Options struct {
	// Seed determines the order in which SCAN returns keys.
	Seed uint64
	// Evicts makes Check fail, as a server with an eviction policy does.
	Evicts bool
}

// Server is one Redis. Its zero value is not usable; see New.
type Server struct {
	options     Options
	incarnation uint64 // counts restarts and failovers; each changes the hash seed and run ID
	offset      time.Duration
	refusal     error

	values map[string]value
	table  *table
	undo   []undo
}

// value is what a key holds: a claim's record, a lease, or another application's data.
type value struct {
	record  record.Record
	lease   record.Lease
	foreign bool
	version string // set if the record has another format version
}

// undo restores a key to what it was before a write.
type undo struct {
	key    string
	before value
	exists bool
}

// maxUndo is the maximum number of writes that a failover can lose.
const maxUndo = 1024

// New returns an empty server.
func New(options Options) *Server {
	return &Server{options: options, values: map[string]value{}, table: newTable(options.Seed)}
}

// Run runs the calls in order. An error means that the server rejected a call, and ran none after
// it.
func (s *Server) Run(now time.Time, calls ...redisport.Call) ([]redisport.Reply, error) {
	if s.refusal != nil {
		return nil, s.refusal
	}
	now = now.Add(s.offset)
	replies := make([]redisport.Reply, len(calls))
	for i, call := range calls {
		step, known := transitions[call.Script.Name]
		if !known {
			return nil, fmt.Errorf("%w: redissim does not know the script %q", redisport.ErrRefused, call.Script.Name)
		}
		reply, err := step(s, now, call)
		if err != nil {
			return nil, fmt.Errorf("%w: script %s: %w", redisport.ErrRefused, call.Script.Name, err)
		}
		replies[i] = reply
	}
	return replies, nil
}

// Scan is one step of SCAN with COUNT and a prefix to MATCH.
func (s *Server) Scan(now time.Time, scan redisport.Scan) (page redisport.Page, err error) {
	if s.refusal != nil {
		return page, s.refusal
	}
	cursor := s.cursor(scan.Cursor)
	var found []string
	// COUNT limits the keys before MATCH filters them. Up to ten times as many buckets are visited.
	for rounds := 10 * scan.Count; ; rounds-- {
		cursor = s.table.scan(cursor, func(key string) { found = append(found, key) })
		if cursor == 0 || rounds <= 0 || len(found) >= scan.Count {
			break
		}
	}
	for _, key := range found {
		if strings.HasPrefix(key, scan.Prefix) && s.live(key, now.Add(s.offset)) {
			page.Keys = append(page.Keys, key)
		}
	}
	if cursor != 0 {
		page.Next = fmt.Sprintf("%d|%d", s.incarnation, cursor)
	}
	return page, nil
}

// cursor parses a cursor. An invalid one, or one from an earlier incarnation, restarts the scan.
func (s *Server) cursor(text string) uint64 {
	incarnation, at, _ := strings.Cut(text, "|")
	cursor, err := strconv.ParseUint(at, 10, 64)
	if err != nil || incarnation != strconv.FormatUint(s.incarnation, 10) {
		return 0
	}
	return cursor
}

// live reports whether the key exists. Expiry is lazy, so it deletes the key if it has expired.
func (s *Server) live(key string, now time.Time) bool {
	v := s.values[key]
	if v.foreign || v.version != "" {
		return true
	}
	if v.record.Live(now).State == record.Absent && v.lease.Live(now) == (record.Lease{}) {
		s.drop(key)
		return false
	}
	return true
}

// get returns the live value of a key.
func (s *Server) get(key string, now time.Time) value {
	v, exists := s.values[key]
	if !exists || !s.live(key, now) {
		return value{}
	}
	return v
}

// put writes a value, and drop deletes a key; both can be undone by a failover.
func (s *Server) put(key string, v value) {
	before, exists := s.values[key]
	s.logUndo(undo{key, before, exists})
	if !exists {
		s.table.add(key)
	}
	s.values[key] = v
}

func (s *Server) drop(key string) {
	before, exists := s.values[key]
	if !exists {
		return
	}
	s.logUndo(undo{key, before, true})
	s.table.remove(key)
	delete(s.values, key)
}

func (s *Server) logUndo(u undo) {
	if len(s.undo) == maxUndo {
		s.undo = append(s.undo[:0], s.undo[maxUndo/2:]...)
	}
	s.undo = append(s.undo, u)
}

// Len is the number of keys, expired ones included.
func (s *Server) Len() int { return len(s.values) }

// Record returns the record of a claim as it is stored.
func (s *Server) Record(now time.Time, key string) record.Record {
	return s.get(key, now.Add(s.offset)).record
}

// Foreign stores a key that belongs to another application.
func (s *Server) Foreign(key string) { s.put(key, value{foreign: true}) }

// OtherVersion stores a record that a newer release has written.
func (s *Server) OtherVersion(key, version string) { s.put(key, value{version: version}) }

// Flush is FLUSHALL.
func (s *Server) Flush() {
	s.values, s.table, s.undo = map[string]value{}, newTable(s.table.seed), nil
}

// Evict drops a key under memory pressure.
func (s *Server) Evict(key string) { s.drop(key) }

// JumpClock sets the server's clock forward or back.
func (s *Server) JumpClock(by time.Duration) { s.offset += by }

// Failover promotes a replica that lacks up to lostWrites of the last writes, and whose clock
// differs by jump. It returns the number of writes lost.
func (s *Server) Failover(lostWrites int, jump time.Duration) (lost int) {
	for lost < lostWrites && len(s.undo) > 0 {
		last := s.undo[len(s.undo)-1]
		s.undo = s.undo[:len(s.undo)-1]
		lost++
		if last.exists {
			s.values[last.key] = last.before
		} else {
			delete(s.values, last.key)
		}
	}
	s.incarnation++
	s.rebuild()
	s.JumpClock(jump)
	return lost
}

// Restart restarts the server without losing data.
func (s *Server) Restart() { s.Failover(0, 0) }

// Errors with which a server refuses every command for a while.
var (
	ErrReadOnly   = fmt.Errorf("%w: READONLY You can't write against a read only replica", redisport.ErrRefused)
	ErrLoading    = fmt.Errorf("%w: LOADING Redis is loading the dataset in memory", redisport.ErrRefused)
	ErrMasterDown = fmt.Errorf("%w: MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'",
		redisport.ErrRefused)
)

// Refuse makes the server fail every call with err. Passing nil restores service.
func (s *Server) Refuse(err error) { s.refusal = err }

// ErrLost is what a client gets when a request or its reply is lost.
var ErrLost = errors.New("redissim: connection lost")

// Check returns the result of redisport.Port.Check for this server.
func (s *Server) Check() error {
	if s.options.Evicts {
		return redisport.ErrEvicts
	}
	return s.refusal
}
