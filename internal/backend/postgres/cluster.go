// Package postgres attaches real PostgreSQL servers to simulated worlds. A preloaded library gives
// their backend processes virtual time, and lets only one run at a time.
package postgres

import (
	"context"
	_ "embed"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/fencepost-sim/fencepost/internal/backend/child"
	"github.com/fencepost-sim/fencepost/internal/backend/lockstep"
)

// Cluster is a data directory with a schema, and the servers that run on copies of it. Each run
// needs a server of its own, since a server has one clock.
type Cluster struct {
	installation
	dir    string
	salt   string
	remove func() error
	roles  []string
	files  map[string]fs.FileInfo // of the template's data directory
	origin *Cluster               // the one of NewCluster, if this is derived
	// libraries has those of the schema's extensions, which each backend loads when it starts. A
	// session that loaded one would leave its settings behind, so its backend could not be reused.
	libraries string

	unreplayed         *regexp.Regexp // matches the functions that do not replay
	unreplayedInSchema []string
	readsActivity      bool // the schema does
	readsPID           bool // the schema does
	takesLocks         bool // the schema does

	mutex   sync.Mutex
	idle    []*server
	stopped []string // the folders of servers that could not be reset
}

var (
	//go:embed seeded.sql
	seededSQL string
	//go:embed reset.sql
	resetSQL string
	//go:embed state.sql
	stateSQL string
	//go:embed schema.sql
	schemaSQL string
)

// Setup prepares a database, over real connections.
type Setup = func(ctx context.Context, url string) error

// NewCluster applies the schema, and then calls setup unless it is nil. It runs outside any world.
// Clusters with different salts generate different UUIDs there.
func NewCluster(salt, schema string, setup Setup) (_ *Cluster, err error) {
	c := &Cluster{salt: salt}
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

func (c *Cluster) preload() string      { return filepath.Join(c.dir, "lockstep.so") }
func (c *Cluster) template() string     { return filepath.Join(c.dir, "template") }
func (c *Cluster) templateData() string { return filepath.Join(c.template(), "data") }

func (c *Cluster) initialize(schema string, setup Setup) error {
	if err := lockstep.CheckSocketDir(c.dir); err != nil {
		return err
	}
	fingerprint := c.fingerprint()
	if err := errors.Join(c.compilePreload(fingerprint, c.preload()), chownToServer(c.dir)); err != nil {
		return err
	}
	if err := c.initdb(fingerprint); err != nil {
		return fmt.Errorf("%w(under root it runs as nobody, who needs access to it and to TMPDIR)", err)
	}
	return c.onTemplate(func(url string) error { return c.prepare(url, schema, setup) })
}

func (c *Cluster) initdb(fingerprint string) error {
	if err := errors.Join(os.Mkdir(c.template(), 0o700), chownToServer(c.template())); err != nil {
		return err
	}
	cmd := c.command(c.template(), "initdb", "--no-sync", "--auth=trust", "--username=postgres",
		"--encoding=UTF8", "--no-locale", "--wal-segsize=1", "data")
	key := slices.Concat([]string{fingerprint}, cmd.Args, cmd.Env) // Env has the time zone
	return cache.Fill(c.template(), key, func() error { return lockstep.Run(cmd) })
}

// onTemplate changes the template, on a server that runs meanwhile.
func (c *Cluster) onTemplate(change func(url string) error) error {
	s, err := c.start(c.template())
	if err != nil {
		return err
	}
	address, stopForwarding, err := lockstep.Forward(s.path(".s.PGSQL.5432"))
	if err == nil {
		err = change("postgres://postgres@" + address + "/postgres?sslmode=disable")
		stopForwarding()
	}
	if err := errors.Join(err, s.stop(err == nil)); err != nil {
		return err
	}
	c.files, err = lockstep.ListFiles(c.templateData())
	return err
}

func (c *Cluster) prepare(url, schema string, setup Setup) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	if _, err := execute(ctx, url, strings.ReplaceAll(seededSQL, "SALT", hex.EncodeToString([]byte(c.salt)))); err != nil {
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
	return c.recordInitial(ctx, url, "")
}

// recordInitial runs a script, and then makes the data what each run starts with.
func (c *Cluster) recordInitial(ctx context.Context, url, script string) error {
	// Drop the unused databases, since each server copies the whole directory.
	roles, err := execute(ctx, url, script, strings.Replace(resetSQL, "'PRELOAD'", literal(c.preload()), 1), stateSQL, schemaSQL,
		"update pg_database set datistemplate = false",
		"drop database if exists template0", "drop database if exists template1",
		"select fencepost.record_schema()", "vacuum freeze",
		"select fencepost.restore_all_tables()", resetCountersSQL, "select rolname from pg_roles where rolcanlogin")
	if err != nil {
		return fmt.Errorf("record the initial data: %w", err)
	}
	for _, row := range roles[0].Rows {
		c.roles = append(c.roles, string(row[0]))
	}
	libraries, err := execute(ctx, url, librariesSQL)
	if err != nil {
		return fmt.Errorf("list the libraries of extensions: %w", err)
	}
	c.libraries = string(libraries[0].Rows[0][0])
	return c.findUnreplayed(ctx, url)
}

// resetCountersSQL forgets the DDL with which the initial data was recorded.
const resetCountersSQL = `select setval('fencepost.schema_changed', 0);
	select setval(name, value, called) from fencepost.sequences`

// librariesSQL lists the libraries that have the C functions of the user's schema.
const librariesSQL = `select string_agg(distinct quote_ident(probin), ',') from pg_proc
	where oid >= 16384 and pronamespace <> 'fencepost'::regnamespace`

// literal quotes a text for SQL.
func literal(text string) string {
	return "E'" + strings.NewReplacer(`\`, `\\`, `'`, `''`).Replace(text) + "'"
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
func (c *Cluster) acquire() (s *server, err error) {
	var dir string
	c.mutex.Lock()
	if last := len(c.idle) - 1; last >= 0 {
		s, c.idle = c.idle[last], c.idle[:last]
	} else if last := len(c.stopped) - 1; last >= 0 {
		dir, c.stopped = c.stopped[last], c.stopped[:last]
	} else {
		dir, err = os.MkdirTemp(c.dir, "")
	}
	if c.mutex.Unlock(); s != nil || err != nil {
		return s, err
	}
	if err := c.restoreFiles(filepath.Join(dir, "data")); err != nil {
		return nil, err
	}
	return c.start(dir)
}

// release resets a server for the next run, or stops it.
func (c *Cluster) release(s *server) {
	reusable := s.reset()
	if !reusable && s.stop(false) != nil {
		return // Close removes its files
	}
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if reusable {
		c.idle = append(c.idle, s)
	} else {
		c.stopped = append(c.stopped, s.dir)
	}
}

// Close stops the servers and removes their files. Every run must have ended.
func (c *Cluster) Close() (err error) {
	for _, s := range c.idle {
		err = errors.Join(err, s.stop(false))
	}
	c.idle = nil
	return errors.Join(err, c.remove())
}
