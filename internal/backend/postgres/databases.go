package postgres

// The databases beside the main one. Each has its own instruments. A reset restores those of the
// setup that the run has used, and drops those that it has created.

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// database is a row of databasesSQL.
type database struct {
	name, oid         string
	allowsConnections bool
	// isLocked says that a command drops, renames or copies it, so a new backend would wait.
	isLocked bool
}

// A limit of -2 marks a database whose DROP was interrupted.
const databasesSQL = `select datname, oid, datallowconn and datconnlimit <> -2, exists (
		select from pg_locks where classid = 'pg_database'::regclass and objid = d.oid and mode in ('ShareLock', 'AccessExclusiveLock'))
	from pg_database d order by datname`

func databaseOf(row []string) database {
	return database{name: row[0], oid: row[1], allowsConnections: row[2] == "t", isLocked: row[3] == "t"}
}

func (d database) isTemplate() bool { return slices.Contains(templates, d.name) }
func (d database) holdsData() bool  { return d.allowsConnections && !d.isTemplate() }

// databaseCommand needs only the first words: CREATE DATABASE and DROP DATABASE must be sent alone.
var databaseCommand = regexp.MustCompile(`^(create|alter|drop) database\b`)

func (c *session) runsDatabaseCommand() bool {
	return c.running != nil && c.running.source != nil && c.running.source.isOnDatabase
}

func (s *store) runsDatabaseCommand() bool {
	return slices.ContainsFunc(s.sessions, (*session).runsDatabaseCommand)
}

func (s *server) beforeDatabaseCommand() {
	s.hasDatabaseDDL = true
	s.prepareTemplates()
	s.dropSpares() // the server takes them for users of their databases
}

// passBarrier resumes a session that has let the others confirm a barrier, if there is one.
func (s *store) passBarrier() bool {
	i := slices.IndexFunc(s.sessions, func(c *session) bool { return c.process.waitEvent == awaitsOthers })
	if i < 0 {
		return false
	}
	s.server.dropSpares()
	s.sessions[i].turn(nil, 0)
	return true
}

func (s *server) databases() (all []database) {
	if !s.hasDatabaseDDL {
		return s.cluster.databases
	}
	rows, err := s.rowsIn(s.cluster.main, databasesSQL)
	if err != nil {
		s.fail(fmt.Errorf("list the databases: %w", err))
	}
	for _, row := range rows {
		all = append(all, databaseOf(row))
	}
	return all
}

// instrument gives a database the objects of instrumentsSQL, unless its template has them.
func (s *server) instrument(name string) {
	if s.valueIn(name, "select to_regclass('information_schema.fencepost_tables')") != "" {
		return
	}
	if _, err := s.rowsIn(name, s.cluster.instrumentsSQL()+resetCountersSQL); err != nil {
		s.fail(fmt.Errorf("prepare the database %s: %w", name, err))
	}
}

func (s *server) dropNewDatabases() error {
	if !s.hasDatabaseDDL {
		return nil
	}
	all := s.databases()
	s.hasDatabaseDDL = false
	for _, d := range all {
		if slices.Contains(s.cluster.databases, d) {
			continue
		}
		s.dropSpares()
		if _, err := s.rowsIn(s.cluster.main, "drop database "+quote(d.name)); err != nil {
			return err
		}
	}
	return nil
}

// databaseUse is what one run has done with databases.
type databaseUse struct {
	// known has the names that have existed, and aliases the others that clients have asked for.
	known, aliases []string
	waiting        []*session // for a locked database
	round          int        // the last of varyNumbers
	isMainNamed    bool       // a process has asked for the main database by its own name
}

// openDatabase returns the database for a client that asks for a name. The server refuses one that
// does not exist.
func (s *store) openDatabase(name string) (_ string, isLocked bool) {
	all := s.listDatabases()
	use := &s.databases
	if s.cluster.takesAnyName && !slices.Contains(use.known, name) {
		if !slices.Contains(use.aliases, name) {
			use.aliases = append(use.aliases, name)
		}
		name = s.cluster.main
	}
	s.reportAliases()
	i := slices.IndexFunc(all, func(d database) bool { return d.name == name })
	if i < 0 {
		return name, false
	}
	if !all[i].isLocked {
		s.use(all[i])
	}
	return name, all[i].isLocked
}

func (s *store) listDatabases() (all []database) {
	hooks.Runtime.Outside(func() { all = s.server.databases() })
	for _, d := range all {
		if !slices.Contains(s.databases.known, d.name) {
			s.databases.known = append(s.databases.known, d.name)
		}
	}
	return all
}

// reportAliases says nothing if the program has one database, whatever it calls that. One that also
// connects to postgres may only administer the server there, so that can only explain a failure.
func (s *store) reportAliases() {
	use := s.databases
	created := len(use.known) - len(templates) - 1
	hasSeveral := len(use.aliases)+created > 1
	if len(use.aliases) == 0 || !(hasSeveral || use.isMainNamed) {
		return
	}
	text := fmt.Sprintf("PostgreSQL has no database %q, so its clients have got the database postgres. Name the database "+
		"of your schema in simpostgres.Options.Database, and the server refuses unknown ones", use.aliases[len(use.aliases)-1])
	s.refusals.add(text)
	if hasSeveral {
		s.world.NotSimulated("postgres aliases", text)
	}
}

func (s *store) retryConnects() {
	waiting := s.databases.waiting
	s.databases.waiting = nil
	for _, c := range waiting {
		if c.login != nil { // or else its client has left
			c.login()
		}
	}
}

// use prepares a database for its first use in the run.
func (s *store) use(d database) {
	server := s.server
	if d.name == s.cluster.main || !d.allowsConnections || slices.Contains(server.used, d) {
		return
	}
	hooks.Runtime.Outside(func() {
		if d.isTemplate() {
			server.altered = true
			server.prepareTemplates()
			return
		}
		server.used = append(server.used, d)
		if !slices.Contains(s.cluster.databases, d) {
			server.instrument(d.name)
		}
		s.leaveGaps(d)
	})
}

// leaveGaps ignores an error, after which the numbers are merely compared as they are.
func (s *store) leaveGaps(d database) {
	const sequencesPerDatabase = 101 // so that two copies of a schema get different gaps
	if s.databases.round == 0 {
		return
	}
	first := sequencesPerDatabase * (1 + slices.Index(s.databases.known, d.name))
	s.server.valueIn(d.name, fmt.Sprintf("select setval('information_schema.fencepost_gaps', greatest(last_value, %d)) from information_schema.fencepost_gaps; "+
		"select information_schema.fencepost_vary_numbers(%d)", first, s.databases.round))
}

// varyNumbers leaves the databases that the run has not used yet to their first use.
func (s *store) varyNumbers(round int) {
	s.databases.round = round
	for _, d := range s.listDatabases() {
		if slices.Contains(s.server.used, d) {
			hooks.Runtime.Outside(func() { s.leaveGaps(d) })
		}
	}
}

func (s *store) otherDatabases() (names []string, err error) {
	for _, d := range s.listDatabases() {
		if d.name == s.cluster.main || !d.holdsData() {
			continue
		}
		if d.isLocked {
			return nil, backend.ErrWouldBlock
		}
		if !slices.Contains(s.cluster.databases, d) { // reading needs no reset
			s.use(d)
		}
		names = append(names, d.name)
	}
	s.reportAliases()
	return names, nil
}

func (s *store) rowsIn(database, sql string) (rows [][]string, err error) {
	hooks.Runtime.Outside(func() { rows, err = s.server.rowsIn(database, sql) })
	return rows, err
}
