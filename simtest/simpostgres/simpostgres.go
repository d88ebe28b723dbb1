// Package simpostgres adds a real PostgreSQL server to the worlds of package simtest.
//
//	server := simpostgres.Start(t, simpostgres.Options{Schema: "create table orders (id text)"})
//	simtest.Check(t, simtest.Options{}, func(w *simtest.World) {
//		db := server.In(w)
//		w.Go("shop", func(ctx context.Context, p *simtest.Process) error { return run(ctx, db.URL()) })
//		w.Finally("the order is stored", func() error {
//			return checkOrders(simpostgres.Values[string](db, "select id from orders"))
//		})
//	})
//
// Any driver works. now() and the timeouts of statements, locks and idle sessions follow virtual
// time, and every statement is an injection point, such as postgres.insert.orders. The package
// needs Linux, PostgreSQL 14 to 18, a C compiler and the deterministic runtime; see simtest.Main.
//
// Each installed server gets an empty data directory of about 30 MB in fencepost/postgres, in the
// user's cache folder. It may be deleted.
//
// A finding names a table of a further database like tenant_*/notes. Create such databases in
// Options.Setup, unless their creation is what you test. Requests on tables of the same name are
// raced, whatever their databases.
//
// # Limits
//
//   - After each run, new tables, indexes, functions and the like are dropped. Any other change
//     that remains, such as a column or a role, restarts the server, as do ANALYZE, REFRESH
//     MATERIALIZED VIEW and large objects. That is slow, so make such changes in Options.Setup.
//   - A statement is interleaved with others where it waits, and under the fault slow-commit.
//     Computing takes no virtual time, so it never meets statement_timeout; 15 s of it end the
//     test. An error in COPY arrives when the copy ends.
//   - Transaction IDs, pg_backend_pid(), sizes, WAL positions and the pg_stat views differ between
//     runs. A notification's process ID is not pg_backend_pid(). Package servicetest takes a
//     stored pg_backend_pid() for a random ID.
//   - Random and clock functions replay, also those of pgcrypto, uuid-ossp and tablefunc. The
//     exceptions are pgp_pub_encrypt() and the times of real files and processes, such as
//     pg_postmaster_start_time(). The result names each that a statement or the schema mentions. A
//     session that has called uuidv7() or uuid_generate_v1() costs a new server process.
//   - tcp_keepalives_idle, tcp_keepalives_interval, tcp_keepalives_count and tcp_user_timeout end a
//     session that is cut off, but SHOW gives 0 for them. client_connection_check_interval counts
//     from the start of each statement.
//   - A trigger or a rule that is enabled with ALWAYS or REPLICA also acts when the initial rows
//     are restored, so every run begins with its effects.
//   - Each session begins with the libraries of the schema's extensions loaded. So SHOW knows a
//     setting such as pg_trgm.similarity_threshold before the session has used that extension.
//   - The server is in UTC and the C locale. Passwords are ignored, and a user that the setup has
//     not created is the superuser.
//   - A database that a run creates is dropped after it, which is slow. Altering or dropping one of
//     the setup, or connecting to template1, restarts the server. The test keeps a connection to
//     the database of Options.Schema, so a run cannot drop, rename or copy that one.
//   - Each database has event triggers, and objects in information_schema and pg_catalog, whose
//     names begin with fencepost_.
//   - TLS, replication connections and prepared transactions are refused.
package simpostgres

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/internal/backend/postgres"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/simtest"
)

// Options configures [Start]. Every run begins with the tables and rows that Schema and Setup
// create.
type Options struct {
	// Schema is SQL that runs once.
	Schema string
	// Setup runs once after Schema, outside the simulation. Use it for a migration tool. The URL
	// has a loopback port of its own, which closes when Setup returns. Setup may create further
	// databases, and reach them by changing the URL's path.
	Setup func(ctx context.Context, url string) error
	// Database names the database of Schema, Setup and URL. The server then refuses a database that
	// does not exist, as in production. Without it that database is postgres, and so is every
	// unknown one. Set it if your programs have several, or run CREATE DATABASE: otherwise a name
	// means postgres before that statement and the new database after it, which can cause false
	// findings.
	Database string
	// Addr is the host and port in the simulated network. Set it for code with a fixed address, or
	// for a second server. Default postgres.invalid:5432.
	Addr string
	// KeepDeadSessions makes the server miss that a client's host has vanished, as a real one does,
	// and makes the search try that fault, silent-crash. The session keeps its locks until TCP or a
	// timeout ends it: for two hours, unless you set tcp_keepalives_idle and tcp_user_timeout, or
	// the timeouts of idle sessions. The same goes for a client whose own TCP has given up during a
	// partition. By default the server notices as soon as no partition is in the way.
	KeepDeadSessions bool
}

const defaultAddr = "postgres.invalid:5432"

// Server is a PostgreSQL server with a schema, shared by any number of runs.
type Server struct {
	cluster  *postgres.Cluster
	address  string
	database string
	checks   *pgx.ConnConfig

	keepDeadSessions bool
}

// Start prepares a server in a temporary folder, which lasts until the test ends. Call it outside
// the function that builds the world. It fails the test if the machine cannot run the server.
//
// FENCEPOST_POSTGRES_BIN names the folder of postgres and initdb. By default they are looked for on
// PATH and where Linux distributions put them.
func Start(t testing.TB, options Options) *Server {
	t.Helper()
	if simos.Current() != nil {
		panic("simpostgres: call Start before simtest.Check, and Server.In inside it")
	}
	checks, err := pgx.ParseConfig("postgres://postgres@checks.invalid/postgres?sslmode=disable")
	if err != nil {
		t.Fatal("simpostgres:", err)
	}
	cluster, err := postgres.NewCluster(postgres.Config{
		Database: options.Database, Schema: options.Schema, Setup: options.Setup,
		Salt: strings.TrimPrefix(options.Addr, defaultAddr),
	})
	if err != nil {
		t.Fatal("simpostgres:", err)
	}
	t.Cleanup(func() {
		if err := cluster.Close(); err != nil {
			t.Error("simpostgres:", err)
		}
	})
	return &Server{
		cluster: cluster, address: cmp.Or(options.Addr, defaultAddr), database: cmp.Or(options.Database, "postgres"),
		checks: checks, keepDeadSessions: options.KeepDeadSessions,
	}
}

// Database is one run's view of the server.
type Database struct {
	server   *Server
	name     string
	attached postgres.Attached
	seed     uint64
	conn     *pgx.Conn // of Exec, Rows and Values
	schema   schema
	reading  reading
	// isNamed says that it keeps no connection, which would hold up DROP DATABASE.
	isNamed bool
	// isFirst says that its world has had no other PostgreSQL before it.
	isFirst bool
	// isSeeded is backend.World.IsSeeded.
	isSeeded func() bool
}

// In adds the database to a world. Call it in the function that builds the world.
func (s *Server) In(w *simtest.World) *Database {
	simos.Reserve(s.address)
	attached, err := s.cluster.Attach(w.Stores(), s.address, s.keepDeadSessions)
	if err != nil {
		w.Stores().Fail(err)
		panic(err) // simtest reports the failure instead
	}
	db := &Database{server: s, name: s.database, attached: attached, seed: w.Stores().Seed()}
	db.isSeeded = w.Stores().IsSeeded
	earlier := w.Stores().Lists(db.store())
	db.isFirst = !slices.ContainsFunc(earlier, func(name string) bool { return strings.HasPrefix(name, storeName) })
	return db
}

// URL returns the connection string for processes.
func (db *Database) URL() string { return postgres.URL(db.server.address, db.name) }

// Addr returns the host and the port, for a program that takes the parts of a URL.
func (db *Database) Addr() string { return db.server.address }

// Host returns the host of Addr.
func (db *Database) Host() string { return (&url.URL{Host: db.Addr()}).Hostname() }

// Port returns the port of Addr.
func (db *Database) Port() string { return (&url.URL{Host: db.Addr()}).Port() }

// Name returns the name of the database.
func (db *Database) Name() string { return db.name }

// Named returns another database of the same server, for its URL, for Exec and for checks. The
// database must exist by the time that it is used.
func (db *Database) Named(name string) *Database {
	return &Database{server: db.server, name: name, attached: db.attached, isSeeded: db.isSeeded, isNamed: true}
}
