package sqlite

import (
	"database/sql"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
)

// Two steps that overlap get their tags in one order, and their posts in the other. No foreign key
// and no name tells which column refers to a tag.
func TestRowIDsAreComparedByWhatTheyReferTo(t *testing.T) {
	for name, columns := range map[string]string{
		"in the column": "id integer primary key not null, name text unique default 'primary key'",
		"in the table":  `id integer, name text unique, primary key ("id")`,
	} {
		posting := func(driver, tag string) application {
			schema := "create table if not exists tags (" + columns + `);
				create table if not exists posts (id integer primary key autoincrement, title text unique, about integer);
				create table if not exists pairs (a integer primary key, b) without rowid`
			serve := func(db *sql.DB, step int) error {
				title := twoSteps[step-1]
				if _, err := db.Exec("insert or ignore into tags (name) values (?)", title); err != nil {
					return err
				}
				_, err := db.Exec("insert or ignore into posts (title, about) select ?1, "+tag, title)
				return err
			}
			return application{driver: driver, schema: schema, paths: twoSteps, serve: serve}
		}
		t.Run(name, func(t *testing.T) {
			withEachDriver(t, func(t *testing.T, driver string) {
				options := simtest.Options{Quick: true}
				if found := stories(posting(driver, "id from tags where name = ?1").explore(t, options)); found != "" {
					t.Errorf("the correct twin is accused:\n%s", found)
				}
				if found := stories(posting(driver, "max(id) from tags").explore(t, options)); !strings.Contains(found, "races with") {
					t.Errorf("the post with the other step's tag is not found:\n%s", found)
				}
			})
		})
	}
}
