// Package external runs a real Redis or Valkey in virtual time; see preload/lockstep.c.
package external

import (
	_ "embed"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"

	"github.com/fencepost-sim/fencepost/internal/backend/child"
	"github.com/fencepost-sim/fencepost/internal/backend/lockstep"
)

// Pool starts servers. Concurrent runs need one each, since a server has one clock.
type Pool struct {
	program, dir string
	remove       func() error

	mutex sync.Mutex
	idle  []*process
}

//go:embed preload/lockstep.c
var preloadSource string

// NewPool checks that a server starts. It runs outside any world, as do Take and Close.
func NewPool() (_ *Pool, err error) {
	p := &Pool{}
	if p.program, err = Locate(); err != nil {
		return nil, err
	}
	if p.dir, p.remove, err = child.TempDir("fencepost-redis"); err != nil {
		return nil, err
	}
	var first *process
	if err = lockstep.CheckSocketDir(p.dir); err == nil {
		err = lockstep.Compile(preloadSource, p.preload(), fmt.Sprint("-DEPOCH=", lockstep.Epoch.UnixMicro()), "-fno-builtin")
	}
	if err == nil {
		first, err = p.start()
	}
	if err != nil {
		return nil, errors.Join(err, p.remove())
	}
	p.idle = append(p.idle, first)
	return p, nil
}

func (p *Pool) preload() string { return filepath.Join(p.dir, "lockstep.so") }

// Take returns a new, empty server for one run.
func (p *Pool) Take() (_ *Server, err error) {
	s := &Server{pool: p}
	p.mutex.Lock()
	if last := len(p.idle) - 1; last >= 0 {
		s.process, p.idle = p.idle[last], p.idle[:last]
	}
	if p.mutex.Unlock(); s.process == nil {
		s.process, err = p.start()
	}
	if err != nil {
		return nil, err
	}
	if err := s.process.awaitTurnEnd(); err != nil {
		return nil, errors.Join(err, s.process.stop())
	}
	return s, nil
}

// release ends a run. The server forks the next meanwhile.
func (p *Pool) release(server *process) {
	server.turns.Write(make([]byte, turnSize))
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.idle = append(p.idle, server)
}

// Close stops the servers and removes their files. Every run must have ended.
func (p *Pool) Close() (err error) {
	for _, server := range p.idle {
		err = errors.Join(err, server.stop())
	}
	p.idle = nil
	return errors.Join(err, p.remove())
}

// process is a started server, which forks for each run.
type process struct {
	dir   string
	group *child.Process
	turns lockstep.Socket
}

// arguments turn off the network, persistence, and threads that a fork would lose.
var arguments = []string{
	"--port", "0", "--unixsocket", "socket", "--save", "", "--jemalloc-bg-thread", "no",
	"--maxclients", "1000", "--loglevel", "warning", "--set-proc-title", "no", "--rename-command", "MIGRATE", "",
}

func (p *Pool) start() (_ *process, err error) {
	s := &process{turns: -1}
	if s.dir, err = os.MkdirTemp(p.dir, ""); err != nil {
		return nil, err
	}
	log, err := os.Create(s.path("log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	listener, err := lockstep.NewSocket(s.path("turns"), true)
	if err != nil {
		return nil, err
	}
	defer listener.Close()
	cmd := exec.Command(p.program, arguments...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.dir, log, log
	cmd.Env = []string{"TZ=UTC", "LD_LIBRARY_PATH=" + os.Getenv("LD_LIBRARY_PATH"), "LD_PRELOAD=" + p.preload()}
	if s.group, err = child.Start(cmd); err != nil {
		return nil, err
	}
	if s.turns, err = listener.Accept(); err != nil {
		return nil, errors.Join(s.explain(fmt.Errorf("the server has not started with LD_PRELOAD. It must be "+
			"linked dynamically, and TMPDIR must allow execution: %w", err)), s.stop())
	}
	return s, nil
}

func (s *process) path(name string) string { return filepath.Join(s.dir, name) }

func (s *process) stop() error {
	s.turns.Close()
	return s.group.Kill()
}

// explain adds the end of the server's log to an error.
func (s *process) explain(err error) error {
	log, _ := os.ReadFile(s.path("log"))
	return fmt.Errorf("the real Redis: %w\n%s", err, log[max(0, len(log)-1000):])
}

const turnSize = 16

// turn lets the server run until it would sleep.
func (s *process) turn(unixMicro int64, seed uint64) error {
	order := binary.NativeEndian
	s.turns.Write(order.AppendUint64(order.AppendUint64(nil, uint64(unixMicro)), seed))
	return s.awaitTurnEnd()
}

func (s *process) awaitTurnEnd() error {
	if err := s.turns.Await(); err != nil {
		return s.explain(fmt.Errorf("%w. Virtual time stands still during a command: give it less work", err))
	}
	if n, _ := s.turns.Read(make([]byte, 1)); n != 1 {
		return s.explain(errors.New("the server has exited"))
	}
	return nil
}
