// Package postgres attaches real PostgreSQL servers to simulated worlds. A preloaded library gives
// their backend processes virtual time, and lets only one run at a time.
package postgres

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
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
	"github.com/fencepost-sim/fencepost/internal/backend/postgres/install"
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
	libraries []string

	main string // the database of the schema
	// takesAnyName says that a client gets the main database if it asks for an unknown one.
	takesAnyName bool
	databases    []database
	// templateFiles has those of template0 and template1, which the field files leaves out.
	templateFiles map[string]fs.FileInfo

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

// Config describes a Cluster. See simpostgres.Options.
type Config struct {
	Database, Schema string
	// Setup may be nil.
	Setup Setup
	// Salt makes the UUIDs of the schema and the setup differ from those of other clusters.
	Salt string
}

// NewCluster applies the schema and the setup. It runs outside any world.
func NewCluster(config Config) (_ *Cluster, err error) {
	c := &Cluster{salt: config.Salt, main: cmp.Or(config.Database, "postgres"), takesAnyName: config.Database == ""}
	if c.Programs, err = install.Locate(); err != nil {
		return nil, err
	}
	if c.dir, c.remove, err = child.TempDir("fencepost-pg"); err != nil {
		return nil, err
	}
	if err := c.initialize(config); err != nil {
		return nil, errors.Join(err, c.remove())
	}
	return c, nil
}

func (c *Cluster) preload() string      { return filepath.Join(c.dir, "lockstep.so") }
func (c *Cluster) template() string     { return filepath.Join(c.dir, "template") }
func (c *Cluster) templateData() string { return filepath.Join(c.template(), "data") }

func (c *Cluster) initialize(config Config) error {
	if err := lockstep.CheckSocketDir(c.dir); err != nil {
		return err
	}
	fingerprint := c.fingerprint()
	if err := errors.Join(c.compilePreload(fingerprint, c.preload()), install.Chown(c.dir)); err != nil {
		return err
	}
	if err := c.initdb(fingerprint); err != nil {
		return fmt.Errorf("%w(under root it runs as nobody, who needs access to it and to TMPDIR)", err)
	}
	return c.onTemplate(func(ctx context.Context, urlOf connector) error { return c.prepare(ctx, urlOf, config) })
}

func (c *Cluster) initdb(fingerprint string) error {
	if err := errors.Join(os.Mkdir(c.template(), 0o700), install.Chown(c.template())); err != nil {
		return err
	}
	cmd := c.Command(c.template(), "initdb", "--no-sync", "--auth=trust", "--username=postgres",
		"--encoding=UTF8", "--no-locale", "--wal-segsize=1", "data")
	script := strings.ReplaceAll(seededSQL, "'SALT'", templateSalt)
	key := slices.Concat([]string{fingerprint, script}, cmd.Args, cmd.Env) // Env has the time zone
	return cache.Fill(c.template(), key, func() error {
		if err := lockstep.Run(cmd); err != nil {
			return err
		}
		return c.runInTemplates(script)
	})
}

// connector returns the URL of a database.
type connector func(database string) string

// onTemplate changes the template, on a server that runs meanwhile.
func (c *Cluster) onTemplate(change func(context.Context, connector) error) error {
	s, err := c.start(c.template())
	if err != nil {
		return err
	}
	address, stopForwarding, err := lockstep.Forward(s.path(".s.PGSQL.5432"))
	if err == nil {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
		err = change(ctx, func(database string) string { return URL(address, database) })
		cancel()
		stopForwarding()
	}
	if err := errors.Join(err, s.stop(err == nil)); err != nil {
		return err
	}
	c.files, err = lockstep.ListFiles(c.templateData())
	c.setTemplatesAside()
	return err
}

// URL returns the connection string of a database.
func URL(address, database string) string {
	return "postgres://postgres@" + address + "/" + url.PathEscape(database) + "?sslmode=disable"
}

func (c *Cluster) prepare(ctx context.Context, urlOf connector, config Config) error {
	scripts := []string{strings.ReplaceAll(seededSQL, "SALT", hex.EncodeToString([]byte(c.salt)))}
	if c.main != "postgres" {
		scripts = append(scripts, "create database "+quote(c.main))
	}
	if _, err := execute(ctx, urlOf("postgres"), scripts...); err != nil {
		return err
	}
	if _, err := execute(ctx, urlOf(c.main), "select setseed(0)", config.Schema); err != nil {
		return fmt.Errorf("Options.Schema: %w", err)
	}
	if config.Setup != nil {
		if err := config.Setup(ctx, urlOf(c.main)); err != nil {
			return fmt.Errorf("Options.Setup: %w", err)
		}
	}
	return c.recordInitial(ctx, urlOf, "")
}

// recordInitial runs a script in each database, and then records its data.
func (c *Cluster) recordInitial(ctx context.Context, urlOf connector, script string) error {
	results, err := execute(ctx, urlOf(c.main), databasesSQL+"; select rolname from pg_roles where rolcanlogin")
	if err != nil {
		return fmt.Errorf("list the databases: %w", err)
	}
	for _, row := range results[0].Rows {
		c.databases = append(c.databases, databaseOf(Texts(row)))
	}
	for _, row := range results[1].Rows {
		c.roles = append(c.roles, string(row[0]))
	}
	for _, d := range c.databases {
		if !d.holdsData() {
			continue
		}
		if err := c.recordDatabase(ctx, urlOf(d.name), script); err != nil {
			return fmt.Errorf("record the initial data of %s: %w", d.name, err)
		}
	}
	return nil
}

func (c *Cluster) recordDatabase(ctx context.Context, url, script string) error {
	results, err := execute(ctx, url, script, c.instrumentsSQL(), schemaSQL,
		"select information_schema.fencepost_record_schema()", "vacuum freeze", "select information_schema.fencepost_restore_all_tables()",
		resetCountersSQL, librariesSQL)
	if err != nil {
		return err
	}
	for _, row := range results[0].Rows {
		c.libraries = append(c.libraries, string(row[0]))
	}
	return c.findUnreplayed(ctx, url)
}

// instrumentsSQL defines the objects with which a database is listed and restored.
func (c *Cluster) instrumentsSQL() string {
	return strings.Replace(resetSQL, "'PRELOAD'", literal(c.preload()), 1) + stateSQL
}

// resetCountersSQL forgets the DDL with which the initial data was recorded.
const resetCountersSQL = `select setval('information_schema.fencepost_schema_changed', 0);
	select setval(name, value, called) from information_schema.fencepost_sequences`

// librariesSQL lists the libraries that have the C functions of the user's schema.
const librariesSQL = `select distinct quote_ident(probin) from pg_proc
	where probin is not null and oid >= 16384 and pronamespace <> 'information_schema'::regnamespace`

// literal quotes a text for SQL.
func literal(text string) string {
	return "E'" + strings.NewReplacer(`\`, `\\`, `'`, `''`).Replace(text) + "'"
}

// quote quotes a name for SQL.
func quote(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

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
