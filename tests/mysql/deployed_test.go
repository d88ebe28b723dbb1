package mysql

// What deployments have, and a new server lacks.

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmysql"
)

func TestNamedTimeZonesAgreeWithGo(t *testing.T) {
	want := map[[2]string]string{} // by the time in UTC and the zone
	for _, name := range []string{"Europe/Paris", "America/Sao_Paulo", "Australia/Lord_Howe", "Asia/Kolkata", "Africa/Casablanca", "UTC"} {
		zone := must(time.LoadLocation(name))
		for at := time.Date(1971, 3, 28, 1, 0, 0, 0, time.UTC); at.Year() < 2038; at = at.AddDate(0, 17, 0) {
			want[[2]string{at.Format(time.DateTime), name}] = at.In(zone).Format(time.DateTime)
		}
	}
	run(t, simmysql.Start(t, simmysql.Options{}), noFaults, func(db *simmysql.Database) {
		s := connect(db.DSN() + "&time_zone=%27Europe%2FParis%27")
		expect(t, "now in Paris", s.do("select now()"), "2026-01-01 01:00:00")
		expect(t, "an unknown zone", s.ask("set time_zone = 'Mars/Olympus'"), "error 1298")
		for from, to := range want {
			expect(t, fmt.Sprint(from), s.do(fmt.Sprintf("select convert_tz('%s', 'UTC', '%s')", from[0], from[1])), to)
		}
	})
}

func TestADumpMayNameRootAsItsDefiner(t *testing.T) {
	const dump = "create table items (id int primary key); create definer = root@'%' view listed as select id from items"
	for _, account := range []string{"", "create user if not exists root@'%';", "CREATE USER 'root'@'%'; grant all on *.* to root@'%';"} {
		server := simmysql.Start(t, simmysql.Options{Schema: account + dump})
		// The second run needs a new server, and the third follows the loss of the account.
		for _, last := range []string{"xa start 'a'", "drop user root@'%'", "do 0"} {
			run(t, server, noFaults, func(db *simmysql.Database) {
				s := connect(db.DSN())
				expect(t, account+" before "+last, s.ask("select count(*) from listed"), "0")
				s.do(last)
			})
		}
	}
}

func TestADumpMayHaveDelimitersAndGTIDs(t *testing.T) {
	const dump = `/*!80000 SET @@GLOBAL.GTID_PURGED = '+591a7517-fe17-11eb-8760-baab1b5962e1:1-224' */ /*M! do 0 */;
create table t (n int,
  delimiter text
);
DELIMITER ;;
/*!50003 CREATE*/ /*!50003 TRIGGER doubled BEFORE INSERT ON t FOR EACH ROW BEGIN
  set new.n = 2 * new.n;
END */;;
DELIMITER $$
create function unit() returns int deterministic begin
  return 1;
end;
$$
DELIMITER ;
insert into t values (unit(), 'ends with ;;
');`
	server := simmysql.Start(t, simmysql.Options{Schema: dump})
	for range 2 {
		run(t, server, noFaults, func(db *simmysql.Database) {
			s := connect(db.DSN())
			s.do("insert into t (n) values (2)")
			s.do("set global max_connections = 77")
			expect(t, "the rows", s.do("select concat(sum(n), ' ', length(max(delimiter))) from t"), "6 13")
		})
	}
}

func TestAMissingDefinerIsNamedBeforeTheFailure(t *testing.T) {
	const dump = "create table t (n int); create definer = admin@'%' trigger one before insert on t for each row set new.n = 1"
	server := simmysql.Start(t, simmysql.Options{Schema: dump})
	_, err := simtest.Explore(simtest.Options{Plan: "\n"}, func(w *simtest.World) {
		dsn := server.In(w).DSN()
		var err error
		w.Go("client", func(ctx context.Context, _ *simtest.Process) error {
			_, err = must(sql.Open("mysql", dsn)).ExecContext(ctx, "insert into t values (0)")
			return nil
		})
		w.Finally("the row is stored", func() error { return err })
	})
	mustContain(t, fmt.Sprint(err), "not simulated: MySQL has only the accounts of root")
}

func TestClientsMayRequireTLS(t *testing.T) {
	server := simmysql.Start(t, simmysql.Options{Schema: oneTable})
	for name, config := range map[string]*tls.Config{
		"own-roots": {RootCAs: x509.NewCertPool(), MaxVersion: tls.VersionTLS12},
	} {
		expect(t, name, mysql.RegisterTLSConfig(name, config), nil)
	}
	long := strings.Repeat("x", 100_000) // several records
	for _, mode := range []string{"true", "skip-verify", "preferred", "own-roots"} {
		run(t, server, noFaults, func(db *simmysql.Database) {
			s := connect(db.DSN() + "&tls=" + mode)
			expect(t, mode, s.do("select ?", long) == long, true)
			expect(t, mode, s.ask("select 1 from nowhere"), "error 1146")
			s.close()
			wrongName := must(sql.Open("mysql", "root@tcp("+db.Addr()+")/none?tls="+mode)).Ping()
			mustContain(t, fmt.Sprint(wrongName), "Unknown database")
		})
	}
}

func TestFaultsUnderTLSAreFoundAndReplay(t *testing.T) {
	server := simmysql.Start(t, simmysql.Options{Schema: "create table paid (id int, unique key (id))"})
	explore := func(insert string) *simtest.Report {
		return must(simtest.Explore(simtest.Options{Runs: 20}, func(w *simtest.World) {
			db := server.In(w)
			w.Go("client", func(ctx context.Context, _ *simtest.Process) error {
				pool := must(sql.Open("mysql", db.DSN()+"&tls=true"))
				defer pool.Close()
				_, err := pool.ExecContext(ctx, insert)
				return err
			})
			w.Finally("it is paid once", func() error {
				if count := simmysql.Values[int](db, "select count(*) from paid")[0]; count != 1 {
					return fmt.Errorf("%d payments", count)
				}
				return nil
			})
		}))
	}
	sound := explore("insert ignore into paid values (1)")
	expect(t, fmt.Sprint("the status, with ", sound.Reasons), sound.Status, simtest.Passed)
	expect(t, "the faulty twin", explore("insert into paid values (null)").Status, simtest.Failed)
}

func TestAnUpdateCountsTheRowsThatItMatches(t *testing.T) {
	server := simmysql.Start(t, simmysql.Options{Schema: `create table t (n int); insert into t values (1), (1); create table log (n int);
		create trigger logged before update on t for each row insert into log values (new.n)`})
	report := run(t, server, noFaults, func(db *simmysql.Database) {
		s := connect(db.DSN())
		expect(t, "the client's count", s.do("update t set n = ?", 1), "ok 0 0")
		s.do("update t set n = 1 where n = 2")
	})
	var remarks []string
	for _, event := range report.Journal.Events {
		if remark, ok := event.Data.(*journal.Remark); ok && strings.HasPrefix(remark.Text, "UPDATE") {
			remarks = append(remarks, remark.Text)
		}
	}
	expect(t, "the timeline", strings.Join(remarks, "; "), "UPDATE 2 (0 changed) (committed); UPDATE 0")
}

func TestTheResultNamesTheServer(t *testing.T) {
	const strict = "set @a = 1 /*M!101108 , global innodb_snapshot_isolation = on */" // the default of MariaDB 11.8
	var version string
	report := run(t, simmysql.Start(t, simmysql.Options{Schema: strict}), noFaults, func(db *simmysql.Database) {
		version = connect(db.DSN()).do("select version()")
	})
	number, _, _ := strings.Cut(version, "-")
	if strings.Contains(version, "MariaDB") {
		mustContain(t, fmt.Sprint(report.Servers), "MariaDB "+number+", whose innodb_snapshot_isolation refuses")
	} else {
		expect(t, "the servers", fmt.Sprint(report.Servers), "[MySQL "+number+"]")
	}
}

func TestAnEventThatNeverRunsIsNamedBeforeTheFailure(t *testing.T) {
	server := simmysql.Start(t, simmysql.Options{Schema: oneTable + "; create event sweep on schedule every 1 second do delete from t"})
	_, err := simtest.Explore(noFaults, func(w *simtest.World) {
		db := server.In(w)
		w.Go("client", func(context.Context, *simtest.Process) error {
			connect(db.DSN()).do("do sleep(5)")
			return nil
		})
		w.Finally("the rows are swept", func() error {
			if len(simmysql.Values[int](db, "select n from t")) > 0 {
				return errors.New("some are left")
			}
			return nil
		})
	})
	mustContain(t, fmt.Sprint(err), "simtest: invalid: not simulated: MySQL's ON SCHEDULE never runs", "some are left")
}

func TestAnUpsertThatChangesNothingIsAWrite(t *testing.T) {
	server := simmysql.Start(t, simmysql.Options{Schema: "create table t (id int primary key); insert into t values (1)"})
	report := run(t, server, simtest.Options{Plan: "\n"}, func(db *simmysql.Database) {
		expect(t, "the client's count", connect(db.DSN()).do("insert into t values (1) on duplicate key update id = id"), "ok 0 0")
	})
	journal := string(must(json.Marshal(report.Journal.Events)))
	expect(t, "whether it commits", strings.Contains(journal, "(committed)"), true)
}
