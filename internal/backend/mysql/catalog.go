package mysql

// The user's objects, as SHOW CREATE has them.

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// kind is the word for an object in SQL.
type kind string

const (
	isUser      kind = "user"
	isDatabase  kind = "database"
	isTable     kind = "table"
	isFunction  kind = "function"
	isProcedure kind = "procedure"
	isView      kind = "view"
	isTrigger   kind = "trigger"
	isEvent     kind = "event"
)

var creationOrder = []kind{isUser, isDatabase, isTable, isFunction, isProcedure, isView, isTrigger, isEvent}

// key identifies an object. A user has its host in place of a database.
type key struct {
	kind           kind
	database, name string
}

func (k key) sql() string {
	switch k.kind {
	case isUser:
		return quote(k.name) + "@" + quote(k.database)
	case isDatabase:
		return quote(k.name)
	}
	return quote(k.database) + "." + quote(k.name)
}

// object does not change once it is read, so servers share those of an image.
type object struct {
	key
	word        string // the name in lower case
	create      string // without the value of AUTO_INCREMENT
	settings    string // a script that sets the variables under which it was created
	body        effects
	definitions []string // as JSON

	table    string // of a trigger
	position int    // among the triggers of that table

	columns    []column
	references []reference
	hasCounter bool
	isInnoDB   bool
	isSequence bool // of MariaDB
	// isPlain says that it is one InnoDB table, under its own name, that has no state but its rows.
	isPlain bool
}

// catalog is sorted so that an object mostly follows those that it needs.
type catalog []*object

func (c catalog) find(k key) *object {
	if i := slices.IndexFunc(c, func(o *object) bool { return o.key == k }); i >= 0 {
		return c[i]
	}
	return nil
}

func (c catalog) filter(keep func(*object) bool) (kept catalog) {
	for _, o := range c {
		if keep(o) {
			kept = append(kept, o)
		}
	}
	return kept
}

func (c catalog) tables() catalog { return c.filter(func(o *object) bool { return o.kind == isTable }) }

const databasesSQL = `select 'database', schema_name, schema_name, '', 0 from information_schema.schemata
		where schema_name not in ('mysql', 'sys', 'information_schema', 'performance_schema');
	select 'user', host, user, '', 0 from mysql.user
		where (user <> 'root' or host = '%') and user <> 'mariadb.sys' and user not like 'mysql.%'`

// objectsSQL is for one database, or else MariaDB would open the tables of all.
const objectsSQL = `select if(table_type = 'VIEW', 'view', 'table'), table_schema, table_name, '', 0
		from information_schema.tables where table_schema = %[1]s;
	select 'trigger', trigger_schema, trigger_name, event_object_table, action_order
		from information_schema.triggers where event_object_schema = %[1]s;
	select lower(routine_type), routine_schema, routine_name, '', 0 from information_schema.routines where routine_schema = %[1]s;
	select 'event', event_schema, event_name, '', 0 from information_schema.events where event_schema = %[1]s`

// listObjects returns objects without their definitions. It descends into each database.
func (s *server) listObjects(script string) (listed catalog, err error) {
	results, err := s.query(script)
	if err != nil {
		return nil, err
	}
	for _, result := range results {
		for _, row := range result.Rows() {
			o := &object{key: key{kind(row[0].Text), row[1].Text, row[2].Text}, table: row[3].Text}
			o.word = strings.ToLower(o.name)
			o.position, _ = strconv.Atoi(row[4].Text) // the server's number is valid
			listed = append(listed, o)
			if o.kind != isDatabase {
				continue
			}
			inner, err := s.listObjects(fmt.Sprintf(objectsSQL, literal(o.name)))
			if err != nil {
				return nil, err
			}
			listed = append(listed, inner...)
		}
	}
	return listed, nil
}

// refresh reads the definitions that statements may have changed since it last did.
func (s *server) refresh() error {
	unread := s.changes.unread
	if !unread.defines && !unread.isDynamic {
		return nil
	}
	listed, err := s.listObjects(databasesSQL)
	if err != nil {
		return err
	}
	slices.SortFunc(listed, func(a, b *object) int {
		return cmp.Or(slices.Index(creationOrder, a.kind)-slices.Index(creationOrder, b.kind),
			a.position-b.position, cmp.Compare(a.database, b.database), cmp.Compare(a.name, b.name))
	})
	for i, o := range listed {
		known := s.catalog.find(o.key)
		if known != nil && !unread.mayAlter(known) {
			listed[i] = known
			continue
		}
		if _, err := s.read(o); err != nil {
			return fmt.Errorf("read the %s %s: %w", o.kind, o.sql(), err)
		}
		o.describe(s.database)
	}
	s.catalog = listed
	s.changes.unread = newEffects()
	return nil
}

func (e effects) redefines(o *object) bool {
	dropsDatabase := e.redefined["drop"] && (e.redefined["database"] || e.redefined["schema"])
	return e.isDynamic || e.redefined[o.word] || (dropsDatabase && e.redefined[strings.ToLower(o.database)])
}

// mayAlter also holds for an object that follows the renaming of another. ALTER DATABASE needs no
// name.
func (e effects) mayAlter(o *object) bool {
	return e.redefines(o) || o.kind == isDatabase || e.redefined[strings.ToLower(o.table)] ||
		slices.ContainsFunc(o.references, func(r reference) bool { return e.redefined[r.table] })
}

var counterOption = regexp.MustCompile(`(\n\).*? ENGINE=\w+) AUTO_INCREMENT=(\d+)`)

// read completes a listed object, and returns its next AUTO_INCREMENT.
func (s *server) read(o *object) (counter uint64, err error) {
	if o.kind == isUser { // every client is root, so an account matters only as a definer
		o.create = fmt.Sprintf("create user %s; grant all on *.* to %[1]s", o.sql())
		return 0, nil
	}
	results, err := s.query(fmt.Sprintf("show create %s %s", o.kind, o.sql()))
	if err != nil {
		return 0, err
	}
	for i, value := range results[0].Row(0) {
		switch name := results[0].Columns[i].Name; {
		case strings.HasPrefix(name, "Create "), name == "SQL Original Statement":
			o.create = value.Text
		case name == "sql_mode", name == "collation_connection":
			o.settings += fmt.Sprintf("; set %s = %s", name, value.SQL())
		}
	}
	if o.kind != isTable {
		_, body, _ := strings.Cut(o.create, " ") // using it does not CREATE it
		o.body = effectsOf(body)
		return 0, nil
	}
	counter = 1
	if match := counterOption.FindStringSubmatch(o.create); match != nil {
		o.create = strings.Replace(o.create, match[0], match[1], 1)
		counter, err = strconv.ParseUint(match[2], 10, 64)
	}
	o.parseTable()
	return counter, err
}

func (s *server) counterOf(table *object) (uint64, error) { return s.read(&object{key: table.key}) }
