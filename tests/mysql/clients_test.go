package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/golang-migrate/migrate/v4"
	_ "github.com/golang-migrate/migrate/v4/database/mysql"
	"github.com/golang-migrate/migrate/v4/source/iofs"
	"github.com/jmoiron/sqlx"
	gormmysql "gorm.io/driver/mysql"
	"gorm.io/gorm"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmysql"
)

type note struct {
	ID        int64
	Title     string    `gorm:"size:40;uniqueIndex"`
	CreatedAt time.Time `db:"created_at"`
	Body      []byte
	Score     *float64
}

func migrateTo(version uint, dsn string) error {
	files := fstest.MapFS{
		"1_tags.up.sql":  {Data: []byte("create table tags (name text); insert into tags values ('a');")},
		"2_color.up.sql": {Data: []byte("alter table tags add color int default 3")},
	}
	m, err := migrate.NewWithSourceInstance("files", must(iofs.New(files, ".")), "mysql://"+dsn)
	if err != nil {
		return err
	}
	defer m.Close()
	return m.Migrate(version)
}

func TestLibrariesWorkUnmodified(t *testing.T) {
	server := simmysql.Start(t, simmysql.Options{Setup: func(_ context.Context, dsn string) error { return migrateTo(1, dsn) }})
	const title = `it's "a" \ ?`
	for _, parameters := range []string{"", "&interpolateParams=true", "&compress=true&time_zone='UTC'&maxAllowedPacket=100000"} {
		body := strings.Repeat("\x00\xff'", 50_000) // more than the shared buffers hold
		var read note
		var stored []note
		var colors []int
		runWorld(t, noFaults, func(w *simtest.World) {
			db := server.In(w)
			db.Exec("insert into tags values (?)", title)
			dsn := db.DSN() + parameters
			w.Go("client", func(context.Context, *simtest.Process) error {
				orm := must(gorm.Open(gormmysql.Open(dsn)))
				err := cmp.Or(migrateTo(2, dsn), orm.AutoMigrate(&note{}), orm.AutoMigrate(&note{}),
					orm.Create(&note{Title: title, Body: []byte(body)}).Error,
					sqlx.MustConnect("mysql", dsn).Get(&read, "select * from notes where title = ?", title))
				expect(t, parameters, err, nil)
				return nil
			})
			w.Finally("the rows are read", func() error {
				stored = simmysql.Rows[note](db, "select * from notes where created_at = ?", read.CreatedAt)
				colors = simmysql.Values[int](db, "select color from tags where name in ('a', ?)", title)
				return nil
			})
		})
		expect(t, "the body is intact", string(read.Body) == body, true)
		expect(t, "a check reads the same", fmt.Sprint(stored) == fmt.Sprint([]note{read}), true)
		expect(t, "the colors", fmt.Sprint(colors), "[3 3]")
	}
}

func TestAnyUserMayCreateItsDatabase(t *testing.T) {
	server := simmysql.Start(t, simmysql.Options{Addr: "db:3307"})
	for range 2 {
		var before error
		var after string
		run(t, server, noFaults, func(db *simmysql.Database) {
			address := "ada:hunter2@tcp(" + db.Host() + ":" + db.Port() + ")/"
			before = must(sql.Open("mysql", address+"shop")).Ping()
			connect(address + "?timeout=1s").do("create database if not exists shop; use shop; create table t as select 1 n")
			after = connect(address+"shop?tls=preferred").do("select database(), n, length(?) from t", strings.Repeat("x", 1<<20))
		})
		expect(t, "before", fmt.Sprint(before), "Error 1049 (42000): Unknown database 'shop'")
		expect(t, "after", after, "shop 1 1048576")
	}
}

func TestChecksOutwaitALockedTable(t *testing.T) {
	server := simmysql.Start(t, simmysql.Options{Schema: oneTable})
	sums := map[int]bool{}
	runWorld(t, noFaults, func(w *simtest.World) {
		db := server.In(w)
		w.Go("client", func(context.Context, *simtest.Process) error {
			s := connect(db.DSN())
			for _, statement := range []string{"lock tables t write", "update t set n = 1", "update t set n = 2", "unlock tables"} {
				s.do(statement)
				time.Sleep(time.Second)
			}
			return nil
		})
		w.Always("the sum is read", func() error {
			sums[simmysql.Values[int](db, "select sum(n) from t")[0]] = true
			return nil
		})
	})
	expect(t, "the sums", fmt.Sprint(sums), "map[0:true 4:true]")
}
