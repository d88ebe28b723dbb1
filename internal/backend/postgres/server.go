package postgres

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/fencepost-sim/fencepost/internal/backend/child"
	"github.com/fencepost-sim/fencepost/internal/backend/lockstep"
	"github.com/fencepost-sim/fencepost/internal/backend/postgres/install"
	"github.com/fencepost-sim/fencepost/internal/backend/sqltext"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// server is a running PostgreSQL.
type server struct {
	cluster       *Cluster
	dir           string
	postmaster    *child.Process
	shared        *shared
	now           int64
	processes     []*process
	statements    sqltext.Cache[statement]
	runs          int
	runsWithDrops int // those whose reset has dropped objects
	written       writtenTables
	used          []database // by the run, other than the main one
	// hasDatabaseDDL says that the run may have other databases than the cluster.
	hasDatabaseDDL bool
	hasTemplates   bool  // their files have been copied
	altered        bool  // in a way that no reset undoes
	failure        error // the first error
}

// settings trade durability for speed, and turn off background work that would race with
// statements.
var settings = []string{
	"listen_addresses=", "port=5432", "fsync=off", "full_page_writes=off", "wal_level=minimal",
	"max_wal_senders=0", "max_wal_size=1GB", "checkpoint_timeout=1d", "wal_init_zero=off",
	"shared_buffers=16MB", "dynamic_shared_memory_type=mmap", "max_connections=200",
	"autovacuum=off", "track_counts=off", "jit=off", "max_worker_processes=0",
	"max_parallel_workers_per_gather=0", "max_logical_replication_workers=0", "bgwriter_lru_maxpages=0",
	"synchronize_seqscans=off", "restart_after_crash=off", "update_process_title=off",
	"log_min_messages=fatal", "log_min_error_statement=panic",
	"shared_preload_libraries=plpgsql", // or else its settings would count as the residue of a session
}

// start runs a server on dir/data.
func (c *Cluster) start(dir string) (*server, error) {
	s := &server{cluster: c, dir: dir, statements: sqltext.Cache[statement]{}}
	log, err := os.Create(s.path("log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	if s.shared, err = lockstep.Map[shared](s.path("shared")); err != nil {
		return nil, err
	}
	s.setClock(lockstep.Epoch)

	cmd := c.Command(dir, "postgres", "-D", s.path("data"), "-k", dir)
	for _, setting := range settings {
		cmd.Args = append(cmd.Args, "-c", setting)
	}
	cmd.Args = append(cmd.Args, "-c", "session_preload_libraries="+strings.Join(c.libraries, ","))
	cmd.Args = append(cmd.Args, "-c", "cluster_name="+hex.EncodeToString([]byte(c.salt))) // for templateSalt
	if c.Major >= 18 {
		cmd.Args = append(cmd.Args, "-c", "io_method=sync")
	}
	cmd.Stderr = log
	cmd.Env = append(cmd.Env, "LD_PRELOAD="+c.preload(), "FENCEPOST_SALT="+c.salt, "FENCEPOST_SHARED="+s.path("shared"))
	err = cmp.Or(install.Chown(dir), install.Chown(s.path("shared")))
	if err == nil {
		s.postmaster, err = child.Start(cmd)
	}
	if err == nil {
		err = s.awaitReady()
	}
	if err != nil {
		s.fail(fmt.Errorf("start: %w", err))
		return nil, errors.Join(s.failure, s.stop(false))
	}
	return s, nil
}

func (s *server) path(name string) string { return filepath.Join(s.dir, name) }

// awaitReady reads postmaster.pid, as pg_ctl does.
func (s *server) awaitReady() error {
	for timeout := time.After(time.Minute); ; {
		if isReady, err := install.Adopt(s.path("data")); isReady || err != nil {
			return err
		}
		select {
		case <-s.postmaster.Done():
			return errors.New("the server has exited")
		case <-timeout:
			return errors.New("the server is not ready after a minute")
		case <-time.After(time.Millisecond):
		}
	}
}

// stop writes a checkpoint only if the data is kept.
func (s *server) stop(keepData bool) (err error) {
	if s.postmaster != nil {
		signal := syscall.SIGQUIT
		if keepData {
			signal = syscall.SIGINT
		}
		err = s.postmaster.Signal(signal)
		select {
		case <-s.postmaster.Done():
		case <-time.After(time.Minute):
			err = errors.Join(errors.New("PostgreSQL has not stopped after a minute"), s.postmaster.Kill())
		}
	}
	for len(s.processes) > 0 {
		s.processes[0].close()
	}
	return errors.Join(err, lockstep.Unmap(s.shared))
}

func (s *server) fail(err error) {
	if s.failure == nil {
		log, _ := os.ReadFile(s.path("log"))
		s.failure = fmt.Errorf("PostgreSQL: %w\n%s", err, log[max(0, len(log)-1000):])
	}
}

func (s *server) setClock(now time.Time) {
	s.now = now.UnixMicro()
	s.shared.now = s.now
}

// take returns a backend with these startup parameters. Starting one costs more than most runs, so
// they are reused. If the server rejects the connection, the backend has exited and its greeting
// holds the error.
func (s *server) take(parameters map[string]string) *process {
	const maxSpare = 40
	spare := slices.DeleteFunc(slices.Clone(s.processes), func(p *process) bool { return !p.spare })
	for _, p := range spare {
		if maps.Equal(p.parameters, parameters) {
			// A turn shows whether pg_terminate_backend has killed it.
			if p.runnable() {
				p.turn(nil, 0)
			}
			if !p.exited {
				p.spare = false
				return p
			}
		}
	}
	if len(spare) > maxSpare {
		spare[0].terminate()
	}
	return s.connect(parameters)
}

// dropSpares ends the backends that belong to no session.
func (s *server) dropSpares() {
	for _, p := range slices.Clone(s.processes) {
		if p.spare {
			p.terminate()
		}
	}
}

// query returns the first value of a script in the main database, or "" after an error.
func (s *server) query(sql string) string { return s.valueIn(s.cluster.main, sql) }

func (s *server) valueIn(database, sql string) string {
	rows, err := s.rowsIn(database, sql)
	if err != nil || len(rows) == 0 {
		return ""
	}
	return rows[0][0]
}

// rowsIn runs a script on a backend that belongs to no session, so no run can notice it.
func (s *server) rowsIn(database, sql string) (rows [][]string, err error) {
	admin := s.take(map[string]string{"user": "postgres", "application_name": "fencepost", "database": database})
	if admin.exited {
		return nil, fmt.Errorf("connect to %s: %s", database, replyOf(admin.greeting).Error)
	}
	admin.tables = admin.tables[:0]
	output := admin.turn(encode(&pgproto3.Query{String: sql}), 0)
	if admin.waitEvent != clientRead {
		admin.terminate()
		return nil, cmp.Or(s.failure, backend.ErrWouldBlock)
	}
	admin.spare = true
	admin.query(spareMark) // by itself, since the server keeps only the start of a long query
	if failure := find(output, 'E'); failure != nil {
		return nil, errors.New(replyOf([]message{failure}).Error)
	}
	for _, m := range output {
		var row pgproto3.DataRow
		if m[0] == 'D' && row.Decode(m.body()) == nil {
			rows = append(rows, Texts(row.Values))
		}
	}
	return rows, nil
}

// Texts copies the values of a row. NULL becomes "".
func Texts(values [][]byte) []string {
	texts := make([]string, len(values))
	for i, value := range values {
		texts[i] = string(value)
	}
	return texts
}
