// Package simmysql adds a real MySQL or MariaDB server to the worlds of package simtest.
//
//	server := simmysql.Start(t, simmysql.Options{Schema: "create table orders (id text)"})
//	simtest.Check(t, simtest.Options{}, func(w *simtest.World) {
//		db := server.In(w)
//		w.Go("shop", func(ctx context.Context, p *simtest.Process) error { return run(ctx, db.DSN()) })
//		w.Finally("the order is stored", func() error {
//			return checkOrders(simmysql.Values[string](db, "select id from orders"))
//		})
//	})
//
// The package imports no driver. NOW(), SLEEP and the timeouts of locks follow virtual time, and
// RAND(), UUID(), UUID_SHORT() and RANDOM_BYTES() the seed. Every statement is an injection point,
// such as mysql.insert.orders. The package needs Linux with glibc, a C compiler, the deterministic
// runtime (see simtest.Main), and MySQL 8.0 or 8.4 or MariaDB 10.11 or 11.8. Another release is
// used if it passes the checks of [Start]. The two servers grant locks in different orders, so test
// on the one that you deploy.
//
// MariaDB 11.8 refuses some lost updates that the others allow, unless the schema has "set global
// innodb_snapshot_isolation = off". Each installed server gets an empty data directory of up to 100
// MB in fencepost/mysql, in the user's cache folder. It may be deleted.
//
// # Limits
//
//   - Each run begins with the same rows, definitions and global variables. A table that a run has
//     created or altered costs milliseconds to undo, so migrate in Options.Setup. After EXECUTE in
//     SQL, all tables are created again. XA, plugins, changes of accounts and writes to the
//     database mysql cost a new server.
//   - Definitions are restored from SHOW CREATE. An index that a foreign key has created for itself
//     thus becomes an ordinary one, which a later CREATE INDEX does not replace. A view of a
//     missing table or column cannot be restored, so drop it in the setup. SHOW CREATE can also
//     garble a default that has characters of four bytes, such as an emoji.
//   - A statement is interleaved with others only where it waits. Several statements in one request
//     are one injection point, which only the fault cut-script divides. Computing takes no virtual
//     time; 15 s of it end the test. The fault slow-commit does not apply.
//   - MySQL says which tables a statement has used, and their foreign keys add more. On MariaDB,
//     for a statement that fails, and for a table that is partitioned, has a FULLTEXT index or is
//     not InnoDB's, the words of the statement and of its views, triggers and routines decide. A
//     column then counts as the table of the same name.
//   - During a run, deleted rows are not purged and statistics are not recalculated.
//   - max_execution_time and max_statement_time run on real time. wait_timeout and events never
//     fire, and the performance schema is off. Status counters, sizes and the process list differ
//     between runs. The result names each that a statement or the schema mentions.
//   - Every user and password is accepted, and acts as root. root@'%' exists, and the schema must
//     create any other definer. The default character set is utf8mb4.
//   - The server is in UTC. Its named time zones are those of /usr/share/zoneinfo, until 2037.
//     Debian 13 has old names such as Asia/Calcutta in the package tzdata-legacy, without which
//     CONVERT_TZ gives NULL. A script that loads zones itself finds their tables empty.
//   - In a run, every client trusts the server's certificate under any name, and none is asked
//     for its own. TLS ends before the server, whose status and require_secure_transport do not
//     see it. The DSN of Options.Setup has no TLS.
//   - There is no binary log, so a function that is not declared deterministic gets no error 1418.
//     max_connections is 300, where the default is 151.
//   - Compression, replication, cursors of prepared statements and LOAD DATA LOCAL are refused.
package simmysql

import (
	"cmp"
	"context"
	"net"
	"net/url"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/backend/mysql"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/simtest"
)

// Options configures [Start]. Every run begins with the databases, tables, rows and global
// variables that Schema and Setup leave.
type Options struct {
	// Schema is SQL that runs once. It may be a dump with DELIMITER, if each such delimiter ends
	// its line, and with GTIDs.
	Schema string
	// Setup runs once after Schema, outside the simulation. Use it for a migration tool. The DSN
	// ends with "?parseTime=true&multiStatements=true". It has a loopback port of its own, which
	// closes when Setup returns. golang-migrate takes "mysql://" + dsn.
	Setup func(ctx context.Context, dsn string) error
	// Database is created first. Default "app". Programs may create others.
	Database string
	// Addr is the host and port in the simulated network. Set it for code with a fixed address, or
	// for a second server. Default mysql.invalid:3306.
	Addr string
	// KeepDeadSessions makes the server miss that a client's host has vanished, as a real one does,
	// and makes the search try that fault, silent-crash. The session keeps its locks until TCP ends
	// it, after two hours. By default the server notices as soon as no partition is in the way.
	KeepDeadSessions bool
}

// Server is a MySQL server with a schema, shared by any number of runs.
type Server struct {
	cluster              *mysql.Cluster
	host, port, database string
}

const user, password = "root", "unused"

// Start prepares a server in a temporary folder, which lasts until the test ends. Call it outside
// the function that builds the world. It fails the test if the machine has no server, or one whose
// build cannot run in lockstep.
//
// FENCEPOST_MYSQL_BIN names the folder of mysqld or mariadbd. By default they are looked for on
// PATH and where Linux distributions put them.
func Start(t testing.TB, options Options) *Server {
	t.Helper()
	if simos.Current() != nil {
		panic("simmysql: call Start before simtest.Check, and Server.In inside it")
	}
	s := &Server{database: cmp.Or(options.Database, "app")}
	config := mysql.Config{
		Address: cmp.Or(options.Addr, "mysql.invalid:3306"), Database: s.database,
		Schema: options.Schema, KeepDeadSessions: options.KeepDeadSessions,
	}
	var err error
	if s.host, s.port, err = net.SplitHostPort(config.Address); err != nil {
		t.Fatal("simmysql: Options.Addr:", err)
	}
	if options.Setup != nil {
		config.Setup = func(ctx context.Context, address string) error {
			return options.Setup(ctx, s.dsn(address)+"&multiStatements=true")
		}
	}
	if s.cluster, err = mysql.NewCluster(config); err != nil {
		t.Fatal("simmysql:", err)
	}
	t.Cleanup(func() {
		if err := s.cluster.Close(); err != nil {
			t.Error("simmysql:", err)
		}
	})
	return s
}

func (s *Server) dsn(address string) string {
	return user + ":" + password + "@tcp(" + address + ")/" + url.PathEscape(s.database) + "?parseTime=true"
}

// Database is one run's view of the server.
type Database struct {
	server   *Server
	dial     func() net.Conn
	conn     net.Conn // of Exec, Rows and Values
	isSeeded func() bool
}

// In adds the database to a world. Call it in the function that builds the world.
func (s *Server) In(w *simtest.World) *Database {
	db := &Database{server: s, isSeeded: w.Stores().IsSeeded}
	simos.Reserve(db.Addr())
	var err error
	if db.dial, err = s.cluster.Attach(w.Stores()); err != nil {
		w.Stores().Fail(err)
		panic(err) // simtest reports the failure instead
	}
	return db
}

// DSN returns the connection string for processes, in the form of go-sql-driver/mysql. It ends with
// "?parseTime=true", so add further parameters with "&".
func (db *Database) DSN() string { return db.server.dsn(db.Addr()) }

// Addr returns the host and the port.
func (db *Database) Addr() string { return net.JoinHostPort(db.Host(), db.Port()) }

// Host returns the server's name in the simulated network.
func (db *Database) Host() string { return db.server.host }

// Port returns the server's port.
func (db *Database) Port() string { return db.server.port }

// Name returns Options.Database, or its default.
func (db *Database) Name() string { return db.server.database }

// User returns the user of the DSN. Any other works too.
func (db *Database) User() string { return user }

// Password returns the password of the DSN. Any other works too.
func (db *Database) Password() string { return password }
