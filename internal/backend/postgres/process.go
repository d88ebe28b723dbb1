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
	server      *server
	parameters  map[string]string
	greeting    []message
	data, turns lockstep.Socket
	unsent      []byte
	received    []byte // an incomplete message

	due       int64  // its next timeout
	waitEvent uint32 // what it sleeps on
	signals   int    // server.signals after its last turn

	// The server ignores these settings on its Unix socket, so the simulation applies them.
	timers        backend.TCPTimers
	checkInterval time.Duration // client_connection_check_interval

	seed        uint64        // for the next turn; with 0 the generators go on
	commitDelay time.Duration // of the current request
	committed   bool          // it has committed a write during the current request
	inspect     bool          // the next report is to count the residue
	residue     uint32

	freshResidue  uint32
	spare, exited bool
}

const (
	never                   = math.MaxInt64
	clientRead, clientWrite = 0x06000000, 0x06000001 // wait events
)

func (s *server) connect(parameters map[string]string) *process {
	p := &process{server: s, parameters: parameters, turns: -1}
	s.processes = append(s.processes, p)
	if err := p.adopt(); err != nil {
		s.fail(fmt.Errorf("connect: %w", err))
		p.close()
	}
	return p
}

func (p *process) adopt() (err error) {
	s := p.server
	s.shareClock()
	if p.data, err = lockstep.NewSocket(s.path(".s.PGSQL.5432"), false); err != nil {
		return err
	}
	p.data.Write(encode(&pgproto3.StartupMessage{ProtocolVersion: protocol30, Parameters: p.parameters}))
	for find(p.greeting, 'Z') == nil {
		if err := p.data.Await(); err != nil {
			return err
		}
		if p.greeting, err = p.receive(p.greeting); find(p.greeting, 'E') != nil {
			p.close()
			return nil
		} else if err != nil {
			return err
		}
	}
	s.share(adoptOffset, int64(binary.BigEndian.Uint32(find(p.greeting, 'K').body())))
	defer s.share(adoptOffset, 0)
	p.data.Write(encode(&pgproto3.Sync{})) // makes it call epoll_wait again
	if p.turns, err = s.turns.Accept(); err != nil {
		return fmt.Errorf("the server has not loaded LD_PRELOAD. It must be linked dynamically, "+
			"and TMPDIR must allow execution: %w", err)
	}
	p.awaitReport()
	p.inspect = true
	p.turn(nil, 0)
	p.inspect, p.freshResidue = false, p.residue
	return nil
}

// receive appends the messages that have arrived.
func (p *process) receive(all []message) (_ []message, err error) {
	var buffer [8192]byte
	for n := len(buffer); n == len(buffer); {
		n, err = p.data.Read(buffer[:])
		p.received = append(p.received, buffer[:n]...)
	}
	for m := cut(p.received); m != nil; m = cut(p.received) {
		all, p.received = append(all, m), p.received[len(m):]
	}
	return all, err
}

// turn sends data and a signal, lets the backend run until it sleeps, and returns its output.
func (p *process) turn(data []byte, signal syscall.Signal) (output []message) {
	for p.unsent = append(p.unsent, data...); !p.exited; signal = 0 {
		if len(p.unsent) > 0 {
			p.unsent = p.unsent[p.data.Write(p.unsent):]
		}
		p.begin(signal)
		alive := p.awaitReport()
		if output, _ = p.receive(output); !alive {
			if find(output, 'E') == nil && signal != syscall.SIGTERM {
				p.server.fail(errors.New("a backend has crashed"))
			}
			p.close()
		}
		if p.waitEvent != clientWrite && (p.waitEvent != clientRead || len(p.unsent) == 0) {
			break
		}
	}
	return output
}

// begin sends struct turn.
func (p *process) begin(signal syscall.Signal) {
	p.server.shareClock()
	var turn [24]byte
	binary.NativeEndian.PutUint64(turn[:], uint64(p.commitDelay.Microseconds()))
	binary.NativeEndian.PutUint64(turn[8:], p.seed)
	p.seed = 0
	if turn[16] = byte(signal); p.inspect {
		turn[17] = 1
	}
	p.turns.Write(turn[:])
}

// awaitReport receives struct report.
func (p *process) awaitReport() (alive bool) {
	s := p.server
	if s.failure != nil {
		return false
	}
	if err := p.turns.Await(); err != nil {
		s.fail(fmt.Errorf("%w. Virtual time stands still while a statement computes: give it less work", err))
		return false
	}
	var report [48]byte
	n, _ := p.turns.Read(report[:])
	order := binary.NativeEndian
	if alive = n == len(report); !alive || order.Uint32(report[12:]) != 0 {
		s.signals++
	}
	p.due, p.waitEvent, p.signals = int64(order.Uint64(report[:])), order.Uint32(report[8:]), s.signals
	p.committed, p.residue = p.committed || order.Uint32(report[16:]) != 0, order.Uint32(report[20:])
	p.timers = backend.TCPTimers{
		Idle:        time.Duration(order.Uint32(report[24:])) * time.Second,
		Interval:    time.Duration(order.Uint32(report[28:])) * time.Second,
		Probes:      int(order.Uint32(report[32:])),
		UserTimeout: time.Duration(order.Uint32(report[36:])) * time.Millisecond,
	}
	p.checkInterval = time.Duration(order.Uint32(report[40:])) * time.Millisecond
	return alive
}

// runnable reports whether a turn could change anything.
func (p *process) runnable() bool { return p.signals != p.server.signals || p.due <= p.server.now }

// query runs one of the harness's own statements, and returns its first value.
func (p *process) query(sql string) string {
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
	p.exited = true
	p.data.Close()
	p.turns.Close()
	p.server.processes = slices.DeleteFunc(p.server.processes, func(other *process) bool { return other == p })
}
