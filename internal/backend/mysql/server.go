package mysql

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/internal/backend/child"
	"github.com/fencepost-sim/fencepost/internal/backend/lockstep"
	"github.com/fencepost-sim/fencepost/internal/backend/mysql/wire"
	"github.com/fencepost-sim/fencepost/internal/backend/sqltext"
)

// server is a running mysqld or mariadbd.
type server struct {
	installation
	dir      string
	database string // the default one
	process  *child.Process
	shared   *shared
	greeting wire.Greeting
	failure  error // the first error
	// listsTables says that preload/tables.c works with this build.
	listsTables bool

	conns             []*conn
	control, snapshot *conn
	detector, purger  *thread // nil in MariaDB

	image   *image  // what the data was when the run began
	catalog catalog // as it was last read
	changes changes // since the run began

	defaults   map[string]string // the global variables at the start
	statements sqltext.Cache[statement]

	hasYieldedZones bool // see yieldZones
}

// firstMonotonic is ahead of the clock of the threads that are not adopted.
const firstMonotonic = 1e17

func (c *Cluster) start() (_ *server, err error) {
	s := &server{installation: c.installation, database: c.config.Database, changes: newChanges(), statements: sqltext.Cache[statement]{}}
	if s.dir, err = os.MkdirTemp(c.dir, ""); err != nil {
		return nil, err
	}
	err = s.launch(c.preload())
	if err == nil {
		err = s.verify()
	}
	if err == nil {
		err = s.prepare()
	}
	if err != nil {
		s.fail(err)
		advice := cmp.Or(confinementAdvice(os.DirFS("/"), s.program), installAdvice)
		return nil, errors.Join(fmt.Errorf("cannot use %s (%s): %w\n%s", s.program, s.title(), s.failure, advice), s.stop())
	}
	return s, nil
}

func (s *server) path(name string) string { return filepath.Join(s.dir, name) }

func (s *server) launch(preload string) error {
	if err := s.initialize(s.dir); err != nil {
		return err
	}
	log, err := os.Create(s.path("log"))
	if err != nil {
		return err
	}
	defer log.Close()
	if s.shared, err = lockstep.Map[shared](s.path("shared")); err != nil {
		return err
	}
	s.shared.monotonic = firstMonotonic
	s.shared.wall = lockstep.Epoch.UnixNano()
	s.shared.slotsUsed = firstConnectionSlot
	if !s.isMariaDB {
		s.detector = s.expect(detectorSlot)
		s.purger = s.expect(purgeSlot)
	}
	cmd := s.command(s.program, slices.Concat(s.flags(), placeFlags(s.dir))...)
	cmd.Stderr = log
	cmd.Env = append(cmd.Env, "LD_PRELOAD="+preload, "FENCEPOST_SHARED="+s.path("shared"))
	if s.process, err = child.Start(cmd); err != nil {
		return err
	}
	if err := s.awaitReady(); err != nil {
		return err
	}
	if atomic.LoadUint32(&s.shared.pid) == 0 {
		return errors.New("it ignores LD_PRELOAD, as a program does that is static, is confined or has capabilities")
	}
	if !s.isMariaDB {
		s.detector.await()
		s.purger.await()
	}
	return s.failure
}

// expect returns a background thread, whose first turn lasts until the library adopts it.
func (s *server) expect(index int) *thread {
	s.shared.slots[index].running = 1
	return &thread{server: s, slot: &s.shared.slots[index], core: -1}
}

func (s *server) awaitReady() error {
	for timeout := time.After(time.Minute); !bytes.Contains(s.log(), []byte("ready for connections")); {
		select {
		case <-s.process.Done():
			return errExited
		case <-timeout:
			return errors.New("the server is not ready after a minute")
		case <-time.After(5 * time.Millisecond):
		}
	}
	return nil
}

func (s *server) prepare() (err error) {
	if s.snapshot, _, err = s.connect(snapshotID, wire.NewLogin("")); err != nil {
		return err
	}
	s.defaults, err = s.globals()
	return err
}

func (s *server) stop() (err error) {
	if s.process != nil {
		err = s.process.Kill()
	}
	for _, c := range s.conns {
		c.hangUp()
	}
	if s.shared != nil {
		err = errors.Join(err, lockstep.Unmap(s.shared))
	}
	return errors.Join(err, os.RemoveAll(s.dir))
}

func (s *server) log() []byte {
	log, _ := os.ReadFile(s.path("log")) // it may not exist yet
	return log
}

func (s *server) fail(err error) {
	if s.failure == nil {
		log, _, _ := bytes.Cut(s.log(), []byte("Query (")) // a crash report goes on with a statement's values
		s.failure = fmt.Errorf("MySQL: %w\n%s", err, bytes.TrimSpace(log[max(0, len(log)-2000):]))
	}
}

// controlSQL lets the control session copy any row and any definition, whatever the global
// variables are.
const controlSQL = `use mysql; set names utf8mb4, sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES', autocommit = 1,
	foreign_key_checks = 0, time_zone = '+00:00', sql_safe_updates = 0`

// query runs a script in a session that no run can notice.
func (s *server) query(script string) (_ []wire.Result, err error) {
	if s.control != nil && s.control.wait == exited { // it has met a lock, or a KILL
		s.control.close()
		s.control = nil
	}
	if s.control == nil {
		if s.control, _, err = s.connect(controlID, wire.NewLogin("")); err != nil {
			return nil, err
		}
		if _, err := s.control.query(controlSQL); err != nil {
			return nil, err
		}
	}
	return s.control.query(script)
}

func (s *server) rows(sql string) ([][]wire.Value, error) {
	results, err := s.query(sql)
	if err != nil {
		return nil, err
	}
	return results[0].Rows(), nil
}

func (s *server) exec(scripts ...string) error {
	for _, script := range scripts {
		if _, err := s.query(script); err != nil {
			return err
		}
	}
	return nil
}

// begin sets the clock and the generators for a run.
func (s *server) begin(now time.Time, random *rand.Rand) {
	m := s.shared
	m.wall = now.UnixNano()
	m.uuidTime = 0
	m.uuidNode = random.Uint64()
	m.random = random.Uint64()
	m.shortUUID = 1<<56 | random.Uint64()>>32<<24 // the server's ID, a time and a counter
	m.foreignWakes = 0
	m.waitsReally = 0
	// The detector looks for timeouts once a second, so let its second begin now.
	m.monotonic = int64(time.Duration(m.monotonic).Truncate(time.Second) + 3*time.Second)
	if s.detector != nil {
		s.detector.turn(nil)
	}
}

// setClock never moves the monotonic clock back, which InnoDB would not survive.
func (s *server) setClock(now time.Time) {
	s.shared.monotonic += max(0, now.UnixNano()-s.shared.wall)
	s.shared.wall = now.UnixNano()
}

// needsDetector spares the detector its turn of each second, unless a row lock could time out.
func (s *server) needsDetector() bool {
	return s.detector != nil && slices.ContainsFunc(s.conns, func(c *conn) bool { return c.wait == rowLock })
}

// resume gives a turn to the connection that the server has woken first. It returns nil if none can
// run.
func (s *server) resume() (next *conn) {
	for s.failure == nil && s.needsDetector() && s.detector.isRunnable() {
		s.detector.turn(nil)
	}
	for _, c := range s.conns {
		if c.wait != exited && c.isRunnable() && (next == nil || c.slot.woken < next.slot.woken) {
			next = c
		}
	}
	if next != nil {
		next.turn(nil)
	}
	return next
}

// nextTimeout is zero if no wait has one.
func (s *server) nextTimeout() time.Time {
	due := int64(never)
	if s.needsDetector() {
		due = s.detector.slot.due
	}
	for _, c := range s.conns {
		due = min(due, c.slot.due)
	}
	if due == never || s.failure != nil {
		return time.Time{}
	}
	return time.Unix(0, s.shared.wall).Add(time.Duration(due - s.shared.monotonic))
}

// runUntil moves the clock from one timeout to the next, outside any world.
func (s *server) runUntil(end time.Time) {
	for {
		if s.resume() != nil {
			continue
		}
		next := s.nextTimeout()
		if next.IsZero() || next.After(end) {
			s.setClock(end)
			return
		}
		s.setClock(next)
	}
}
