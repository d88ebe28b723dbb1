package mysql

// The part of the suite of correct programs that needs MySQL; see tests/harness/replay. Never edit
// a program to make it pass.

import (
	"crypto/tls"
	"database/sql"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/fencepost-sim/fencepost/simtest/simmysql"
)

const loadTokyo = `insert into mysql.time_zone values (1, 'N');
	insert into mysql.time_zone_name values ('Asia/Tokyo', 1);
	insert into mysql.time_zone_transition_type values (1, 0, 32400, 0, 'JST');`

func TestCorrectProgramsStayGreen(t *testing.T) {
	// The schema loads one zone, as a server without zones needs, and relies on another.
	server := simmysql.Start(t, simmysql.Options{Schema: loadTokyo + `
		create table noons (at text); insert into noons values (convert_tz('2026-01-01 12:00', 'UTC', 'Europe/Paris'))`})

	t.Run("a server name of its own", func(t *testing.T) {
		run(t, server, noFaults, func(db *simmysql.Database) {
			for _, name := range []string{"db.corp.example", "10.0.0.5"} { // as behind a proxy or a tunnel
				config := must(mysql.ParseDSN(db.DSN()))
				config.TLS = &tls.Config{ServerName: name}
				config.AllowFallbackToPlaintext = true
				pool := sql.OpenDB(must(mysql.NewConnector(config)))
				expect(t, "the error with the name "+name, pool.Ping(), nil)
				pool.Close()
			}
		})
	})
	t.Run("a zone of its own", func(t *testing.T) {
		run(t, server, noFaults, func(db *simmysql.Database) {
			s := connect(db.DSN())
			defer s.close()
			expect(t, "noon in Paris", s.do("select at from noons"), "2026-01-01 13:00:00")
			s.do(loadTokyo)
			expect(t, "noon in Tokyo", s.do("select convert_tz('2026-01-01 12:00', 'UTC', 'Asia/Tokyo')"), "2026-01-01 21:00:00")
		})
	})
}
