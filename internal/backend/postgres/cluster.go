// Package postgres attaches real PostgreSQL servers to simulated worlds. A preloaded library gives
// their backend processes virtual time, and lets only one run at a time.
package postgres

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/fencepost-sim/fencepost/internal/backend/child"
)

// Cluster is a data directory with a schema, and the servers that run on copies of it. Each run
// needs a server of its own, since a server has one clock.
type Cluster struct {
	installation
	dir    string
	remove func() error
	roles  []string

	mutex sync.Mutex
	idle  []*server
}

var (
	//go:embed seeded.sql
	seededSQL string
	//go:embed reset.sql
	resetSQL string
)

// Setup prepares a database, over real connections.
type Setup = func(ctx context.Context, url string) error

// NewCluster applies the schema, and then calls setup unless it is nil. It runs outside any world.
func NewCluster(schema string, setup Setup) (_ *Cluster, err error) {
	c := &Cluster{}
	if c.installation, err = locate(); err != nil {
		return nil, err
	}
	if c.dir, c.remove, err = child.TempDir("fencepost-pg"); err != nil {
		return nil, err
	}
	if err := c.initialize(schema, setup); err != nil {
		return nil, errors.Join(err, c.remove())
	}
	return c, nil
}

func (c *Cluster) preload() string  { return filepath.Join(c.dir, "lockstep.so") }
func (c *Cluster) template() string { return filepath.Join(c.dir, "template") }

func (c *Cluster) initialize(schema string, setup Setup) error {
	const maxDirLength = 80 // the path of a Unix socket has at most 107 bytes
	if len(c.dir) > maxDirLength {
		return fmt.Errorf("%s is too long for a Unix socket: set TMPDIR to a shorter path", c.dir)
	}
	if err := errors.Join(c.compilePreload(c.preload()), chownToServer(c.dir)); err != nil {
		return err
	}
	err := run(c.command(c.dir, "initdb", "--no-sync", "--auth=trust", "--username=postgres",
		"--encoding=UTF8", "--no-locale", "--wal-segsize=1", filepath.Join(c.template(), "data")))
	if err != nil {
		return fmt.Errorf("%w(under root it runs as nobody, who needs access to it and to TMPDIR)", err)
	}
	s, err := c.start(c.template())
	if err != nil {
		return err
	}
	err = c.prepare("postgres://postgres@/postgres?sslmode=disable&port=5432&host="+url.QueryEscape(s.dir), schema, setup)
	return errors.Join(err, s.stop(err == nil))
}

func (c *Cluster) prepare(url, schema string, setup Setup) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	if _, err := execute(ctx, url, seededSQL); err != nil {
		return err
	}
	if _, err := execute(ctx, url, "select setseed(0)", schema); err != nil {
		return fmt.Errorf("Options.Schema: %w", err)
	}
	if setup != nil {
		if err := setup(ctx, url); err != nil {
			return fmt.Errorf("Options.Setup: %w", err)
		}
	}
	// Drop the unused databases, since each server copies the whole directory.
	roles, err := execute(ctx, url, resetSQL, "update pg_database set datistemplate = false",
		"drop database template0", "drop database template1", "vacuum freeze", "select fencepost.reset(true)",
		"select rolname from pg_roles where rolcanlogin")
	if err != nil {
		return fmt.Errorf("record the initial data: %w", err)
	}
	for _, row := range roles[0].Rows {
		c.roles = append(c.roles, string(row[0]))
	}
	return nil
}

// execute runs scripts on a new connection, and returns the results of the last.
func execute(ctx context.Context, url string, scripts ...string) (results []*pgconn.Result, err error) {
	conn, err := pgconn.Connect(ctx, url)
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	for _, script := range scripts {
		if results, err = conn.Exec(ctx, script).ReadAll(); err != nil {
			break
		}
	}
	return results, err
}

// acquire returns a server with the initial data.
func (c *Cluster) acquire() (*server, error) {
	c.mutex.Lock()
	if last := len(c.idle) - 1; last >= 0 {
		defer c.mutex.Unlock()
		s := c.idle[last]
		c.idle = c.idle[:last]
		return s, nil
	}
	c.mutex.Unlock()
	dir, err := os.MkdirTemp(c.dir, "")
	if err != nil {
		return nil, err
	}
	data := filepath.Join(dir, "data")
	err = errors.Join(os.CopyFS(data, os.DirFS(filepath.Join(c.template(), "data"))), os.Chmod(data, 0o700))
	if err != nil {
		return nil, err
	}
	return c.start(dir)
}

// release resets a server for the next run, or discards it.
func (c *Cluster) release(s *server) {
	if !s.reset() {
		_, _ = s.stop(false), os.RemoveAll(s.dir) // Close reports leftover files
		return
	}
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.idle = append(c.idle, s)
}

// Close stops the servers and removes their files. Every run must have ended.
func (c *Cluster) Close() (err error) {
	for _, s := range c.idle {
		err = errors.Join(err, s.stop(false))
	}
	c.idle = nil
	return errors.Join(err, c.remove())
}
