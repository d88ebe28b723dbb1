package stores

// A private PostgreSQL, on a copy of a data directory that initdb has made once.

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/internal/backend/lockstep"
	"github.com/fencepost-sim/fencepost/internal/backend/postgres/install"
	"github.com/fencepost-sim/fencepost/internal/chaos/clock"
)

// postgresName is that of the user, and of the only database that is listed.
const postgresName = "postgres"

type postgresKind struct {
	folder
	programs install.Programs
}

// Postgres returns the Kind of the installed PostgreSQL.
func Postgres() (Kind, error) {
	programs, err := install.Locate()
	if err != nil {
		return nil, err
	}
	f, err := newFolder()
	if err != nil {
		return nil, err
	}
	if err = install.Chown(f.root); err == nil {
		err = lockstep.Run(programs.Command(f.root, "initdb", "--no-sync", "-A", "trust", "--username="+postgresName,
			"--encoding=UTF8", "--no-locale", "--wal-segsize=1", f.template()))
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%w(under root it runs as nobody, who needs access to it and to TMPDIR)", err), f.Close())
	}
	return &postgresKind{folder: f, programs: programs}, nil
}

func (*postgresKind) Name() string { return "PostgreSQL" }

func (*postgresKind) Port() uint16 { return 5432 }

type postgresServer struct {
	daemon
	kind *postgresKind

	mu       sync.Mutex
	conn     *pgx.Conn
	snapshot string // changes whenever a transaction that has written ends
	tables   map[string]*table
	touched  []Touch
	// firstNumbers has the next value of each sequence when it was first seen.
	firstNumbers map[string]int64
}

func (k *postgresKind) Start(ctx context.Context, c *clock.Clock, follows bool) (Server, error) {
	dir, err := os.MkdirTemp(k.root, "")
	if err != nil {
		return nil, err
	}
	s := &postgresServer{
		daemon: daemon{dir: dir, clock: c, follows: follows}, kind: k, tables: map[string]*table{}, firstNumbers: map[string]int64{},
	}
	if err = errors.Join(install.Chown(dir), copyData(k.template(), s.data())); err == nil {
		err = s.launch(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *postgresServer) data() string { return filepath.Join(s.dir, "data") }

func (s *postgresServer) socket() string { return filepath.Join(s.dir, ".s.PGSQL.5432") }

// copyData copies a data directory for the server's user.
func copyData(from, to string) error {
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		return err
	}
	err := filepath.WalkDir(to, func(path string, _ fs.DirEntry, err error) error { return errors.Join(err, install.Chown(path)) })
	return errors.Join(err, os.Chmod(to, 0o700))
}

// postgresSettings trade durability for speed, and silence the background processes, which each
// skip of the clock would wake. No client can tell the difference.
var postgresSettings = []string{
	"listen_addresses=", "fsync=off", "full_page_writes=off", "shared_buffers=16MB", "dynamic_shared_memory_type=mmap", "jit=off",
	"autovacuum=off", "checkpoint_timeout=1d", "bgwriter_lru_maxpages=0", "max_logical_replication_workers=0", "wal_level=minimal",
	"max_wal_senders=0", "max_connections=300", "log_min_messages=fatal",
}

//go:embed postgres.sql
var postgresFunctions string

func (s *postgresServer) launch(ctx context.Context) error {
	command := s.kind.programs.Command(s.dir, "postgres", "-D", s.data(), "-k", s.dir)
	for _, setting := range postgresSettings {
		command.Args = append(command.Args, "-c", setting)
	}
	// Each part is given, so that no variable such as PGHOST can lead to another server.
	address := url.Values{"host": {s.dir}, "port": {"5432"}, "sslmode": {"disable"}, "search_path": {"pg_catalog"}, "lock_timeout": {"10s"}}
	err := s.start(ctx, command, func() error {
		isReady, err := install.Adopt(s.data())
		if !isReady {
			return cmp.Or(err, errors.New("it is not ready"))
		}
		s.conn, err = pgx.Connect(ctx, "postgres://"+postgresName+"@/"+postgresName+"?"+address.Encode())
		return err
	})
	if err != nil {
		return err
	}
	_, err = s.conn.Exec(ctx, postgresFunctions)
	return err
}

func (s *postgresServer) URL(address string) string {
	return "postgres://" + postgresName + "@" + address + "/" + postgresName + "?sslmode=disable"
}

// Save shuts the server down for the copy, since a recovery would empty its unlogged tables.
func (s *postgresServer) Save(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.conn.Close(ctx); err != nil {
		return err
	}
	s.tree.Terminate()
	select {
	case <-s.exited:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if err := errors.Join(os.RemoveAll(s.kind.template()), copyData(s.data(), s.kind.template())); err != nil {
		return err
	}
	return s.launch(ctx)
}

func (s *postgresServer) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn != nil {
		_ = s.conn.Close(context.Background()) // the server ends anyway
	}
	return s.discard()
}
