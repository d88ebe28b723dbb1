package postgres

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/fencepost-sim/fencepost/internal/backend/lockstep"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// process is a backend in lockstep; see preload/lockstep.c.
type process struct {
	server     *server
	parameters map[string]string
	greeting   []message
	// socket carries only the handshake. slot is nil before that.
	socket   lockstep.Socket
	slot     *slot
	pid      uint32
	core     int // that it is bound to, or -1
	unsent   []byte
	received []byte // an incomplete message

	due       int64  // its next timeout
	waitEvent uint32 // what it sleeps on

	// The server ignores these settings on its Unix socket, so the simulation applies them.
	timers        backend.TCPTimers
	checkInterval time.Duration // client_connection_check_interval

	seed        uint64        // for the next turn; with 0 the generators go on
	commitDelay time.Duration // of the current request
	committed   bool          // it has committed a write during the current request
	aborts      bool          // the current request is to fail at its first conflict
	conflict    conflict      // of the current request
	tables      []byte        // that the current request has opened; see preload/tables.c
	inspect     bool          // the next report is to count the residue
	residue     uint32

	freshResidue  uint32
	spare, exited bool
}

const (
	never                   = math.MaxInt64
	clientRead, clientWrite = 0x06000000, 0x06000001 // wait events
	awaitsOthers            = 0xff000000             // see preload/databases.c
)

func (s *server) connect(parameters map[string]string) *process {
	p := &process{server: s, parameters: parameters, core: -1}
	s.processes = append(s.processes, p)
	if err := p.adopt(); err != nil {
		s.fail(fmt.Errorf("connect: %w", err))
		p.close()
	}
	return p
}

func (p *process) adopt() (err error) {
	s := p.server
	if p.socket, err = lockstep.NewSocket(s.path(".s.PGSQL.5432"), false); err != nil {
		return err
	}
	p.socket.Write(encode(&pgproto3.StartupMessage{ProtocolVersion: protocol30, Parameters: p.parameters}))
	for find(p.greeting, 'Z') == nil {
		if err := p.socket.Await(); err != nil {
			return err
		}
		if p.greeting, err = p.receiveGreeting(); find(p.greeting, 'E') != nil {
			p.close()
			return nil
		} else if err != nil {
			return err
		}
	}
	p.pid = binary.BigEndian.Uint32(find(p.greeting, 'K').body())
	p.slot = s.shared.offer(p.pid)
	p.socket.Write(encode(&pgproto3.Sync{})) // makes it call epoll_wait again
	alive, err := p.slot.await(p.pid)
	s.shared.adoptPID = 0
	if err != nil {
		return fmt.Errorf("the server has not loaded LD_PRELOAD. It must be linked dynamically, "+
			"and TMPDIR must allow execution: %w", err)
	}
	if !alive {
		return errCrashed
	}
	p.inspect = true
	p.turn(nil, 0)
	p.inspect, p.freshResidue = false, p.residue
	return nil
}

var errCrashed = errors.New("a backend has crashed")

func (p *process) receiveGreeting() ([]message, error) {
	var buffer [8192]byte
	n, err := p.socket.Read(buffer[:])
	return p.receive(p.greeting, buffer[:n]), err
}

// receive appends the messages that data completes.
func (p *process) receive(all []message, data []byte) []message {
	p.received = append(p.received, data...)
	for m := cut(p.received); m != nil; m = cut(p.received) {
		all, p.received = append(all, m), p.received[len(m):]
	}
	return all
}

// turn sends data and a signal, lets the backend run until it sleeps, and returns its output.
func (p *process) turn(data []byte, signal syscall.Signal) (output []message) {
	shared := p.server.shared
	terminates := signal == syscall.SIGTERM
	for p.unsent = append(p.unsent, data...); !p.exited; signal = 0 {
		shared.fill(p.unsent)
		alive := p.run(signal)
		p.unsent = p.unsent[shared.inputRead:]
		if output = p.receive(output, shared.output[:shared.outputSize]); !alive {
			if find(output, 'E') == nil && !terminates {
				p.server.fail(errCrashed)
			}
			p.close()
		}
		if p.waitEvent != clientWrite && (p.waitEvent != clientRead || len(p.unsent) == 0) {
			break
		}
	}
	return output
}

// run hands over to the backend once.
func (p *process) run(signal syscall.Signal) (alive bool) {
	s := p.server
	if s.failure != nil {
		return false
	}
	s.shared.turn = turn{commitDelay: p.commitDelay.Microseconds(), seed: p.seed, signal: uint32(signal)}
	if p.inspect {
		s.shared.turn.inspect = 1
	}
	if p.aborts && p.conflict == noConflict {
		s.shared.turn.abort = 1
	}
	p.seed = 0
	release := lockstep.ShareCore(p.pid, &p.core)
	alive, err := p.slot.run(p.pid)
	release()
	if err != nil {
		s.fail(fmt.Errorf("%w. Virtual time stands still while a statement computes: give it less work", err))
	}
	opened := s.shared.tables[:s.shared.tablesSize]
	s.written.add(opened) // also if the backend has died, since its rows still take space
	var last report
	if alive {
		last = s.shared.report
		p.tables = append(p.tables, opened...)
	}
	p.note(last)
	return alive
}

func (p *process) note(r report) {
	p.due = r.due
	p.waitEvent = r.waitEvent
	p.committed = p.committed || r.committed != 0
	p.conflict = max(p.conflict, r.conflict)
	p.residue = r.residue
	p.timers = backend.TCPTimers{
		Idle:        time.Duration(r.idle) * time.Second,
		Interval:    time.Duration(r.interval) * time.Second,
		Probes:      int(r.probes),
		UserTimeout: time.Duration(r.userTimeout) * time.Millisecond,
	}
	p.checkInterval = time.Duration(r.checkInterval) * time.Millisecond
}

// runnable reports whether a turn could change anything.
func (p *process) runnable() bool { return p.slot.hasNews(p.pid) || p.due <= p.server.now }

// query runs one of the harness's own statements, and returns its first value.
func (p *process) query(sql string) string {
	defer func(ofClient []byte) { p.tables = ofClient }(p.tables)
	var row pgproto3.DataRow
	if m := find(p.turn(encode(&pgproto3.Query{String: sql}), 0), 'D'); m != nil && row.Decode(m.body()) == nil {
		return string(row.Values[0])
	}
	return ""
}

// spareMark ends the last query of a spare backend, which hides it from pg_stat_activity.
const spareMark = "-- fencepost: spare"

// recycle ends the session of a backend that is ready for a query. The backend is kept only if
// DISCARD ALL leaves it as it was when it started.
func (p *process) recycle() {
	p.inspect = true
	output := p.turn(encode(&pgproto3.Query{String: "rollback"}, &pgproto3.Query{String: "discard all " + spareMark}), 0)
	p.inspect = false
	p.spare = find(output, 'E') == nil && p.waitEvent == clientRead && p.due == never && p.residue == p.freshResidue
	if !p.spare {
		p.terminate()
	}
}

// terminate returns when the backend has released its locks.
func (p *process) terminate() {
	p.commitDelay = 0 // dropping temporary tables commits
	if p.turn(nil, syscall.SIGTERM); !p.exited {
		p.server.fail(fmt.Errorf("a backend cannot exit: wait event %#x", p.waitEvent))
	}
}

func (p *process) close() {
	if p.exited {
		return
	}
	p.exited = true
	p.socket.Close()
	if p.slot != nil {
		p.slot.state = free
	}
	p.server.processes = slices.DeleteFunc(p.server.processes, func(other *process) bool { return other == p })
}
