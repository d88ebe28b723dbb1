package sqlite

import (
	"database/sql"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
)

// Two steps that overlap get their tags in one order, and their posts in the other.
func TestRowIDsAreComparedByWhatTheyReferTo(t *testing.T) {
	for name, link := range map[string]string{"tag_id": "integer", "topic": "integer references tags"} {
		posting := func(tag string) application {
			schema := `create table if not exists tags (id integer primary key, name text unique);
				create table if not exists posts (id integer primary key autoincrement, title text unique, ` + name + " " + link + ")"
			serve := func(db *sql.DB, step int) error {
				title := twoSteps[step-1]
				if _, err := db.Exec("insert or ignore into tags (name) values (?)", title); err != nil {
					return err
				}
				_, err := db.Exec("insert or ignore into posts (title, "+name+") select ?1, "+tag, title)
				return err
			}
			return application{driver: sql.Drivers()[0], schema: schema, paths: twoSteps, serve: serve}
		}
		t.Run(name, func(t *testing.T) {
			options := simtest.Options{Edition: 2, Quick: true}
			if found := stories(posting("id from tags where name = ?1").explore(t, options)); found != "" {
				t.Errorf("the correct twin is accused:\n%s", found)
			}
			if found := stories(posting("max(id) from tags").explore(t, options)); !strings.Contains(found, "races with") {
				t.Errorf("the post with the other step's tag is not found:\n%s", found)
			}
		})
	}
}
