package mysql

// The named time zones. They are loaded once into the cached data, as mysql_tzinfo_to_sql would,
// which is in another package of some distributions.

import (
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"
)

const zoneFolder = "/usr/share/zoneinfo"

// zonesVersion changes when the machine's zones do. It is "" if there are none.
func zonesVersion() string {
	if _, err := os.Stat(zoneFolder + "/Europe/Paris"); err != nil {
		return ""
	}
	info, err := os.Stat(zoneFolder) // an update renames files into it
	if err != nil {
		return ""
	}
	return fmt.Sprint(info.ModTime().Unix())
}

// zoneType is a row of mysql.time_zone_transition_type.
type zoneType struct {
	offset       int
	isDST        bool
	abbreviation string
}

// zonesSQL has one statement in each line, as a server's bootstrap needs.
func zonesSQL() string {
	var script strings.Builder
	ids := map[string]int{} // by the zone's rows, since many names are links
	add := func(name string, zone *time.Location) {
		types, transitions := rowsOfZone(zone)
		rows := fmt.Sprint(types, transitions)
		if ids[rows] == 0 {
			ids[rows] = 1 + len(ids)
			fmt.Fprintf(&script, "insert into mysql.time_zone values (%d, 'N');\n", ids[rows])
			script.WriteString(insertRows("time_zone_transition_type", ids[rows], types))
			script.WriteString(insertRows("time_zone_transition", ids[rows], transitions))
		}
		fmt.Fprintf(&script, "insert ignore into mysql.time_zone_name values (%s, %d);\n", literal(name), ids[rows])
	}
	script.WriteString("\nstart transaction;\n")
	add("UTC", time.UTC)
	add("Etc/UTC", time.UTC)
	folder := os.DirFS(zoneFolder)
	// What cannot be read, or is no zone, is left out.
	_ = fs.WalkDir(folder, ".", func(name string, _ fs.DirEntry, _ error) error {
		top, _, _ := strings.Cut(name, "/")
		if isOneOf(top, "posix", "right", "localtime") { // copies, and the machine's own
			return nil
		}
		data, _ := fs.ReadFile(folder, name)
		if zone, err := time.LoadLocationFromTZData(name, data); err == nil {
			add(name, zone)
		}
		return nil
	})
	return script.String() + "commit;\n"
}

func insertRows(table string, id int, rows []string) string {
	return fmt.Sprintf("insert into mysql.%s values (%d, %s);\n", table, id, strings.Join(rows, fmt.Sprintf("), (%d, ", id)))
}

// rowsOfZone covers the range of a TIMESTAMP. The rows lack the zone's ID.
func rowsOfZone(zone *time.Location) (types, transitions []string) {
	var known []zoneType
	last := -1
	at := time.Unix(0, 0).AddDate(0, 0, -2).In(zone)
	for at.Year() < 2038 {
		t := zoneType{isDST: at.IsDST()}
		t.abbreviation, t.offset = at.Zone()
		if !slices.Contains(known, t) {
			types = append(types, fmt.Sprintf("%d, %d, %t, '%s'", len(known), t.offset, t.isDST, t.abbreviation))
			known = append(known, t)
		}
		if index := slices.Index(known, t); index != last {
			transitions = append(transitions, fmt.Sprintf("%d, %d", at.Unix(), index))
			last = index
		}
		_, end := at.ZoneBounds()
		if end.IsZero() {
			break
		}
		if !end.After(at) { // the bounds of a rule end a day early in a leap year
			end = at.Add(24 * time.Hour)
		}
		at = end
	}
	return types, transitions
}

var zoneTables = []string{"time_zone", "time_zone_name", "time_zone_transition", "time_zone_transition_type"}

// yieldZones runs before a request. If that loads zones itself, it expects the empty tables of a
// new server. Our zones go on working, since a server remembers each zone that it has once used.
func (s *server) yieldZones(e effects) {
	isWritten := func(table string) bool { return e.written[table] }
	if s.hasYieldedZones || !e.mentioned["mysql"] || !slices.ContainsFunc(zoneTables, isWritten) {
		return
	}
	s.hasYieldedZones = true
	s.changes.isIrreversible = true
	script := "select count(convert_tz('2026-01-01', '+00:00', name)) from mysql.time_zone_name"
	for _, table := range zoneTables {
		script += "; truncate mysql." + table
	}
	_ = s.exec(script) // or else the request reports a duplicate
}

// noteZones explains a statement that may have needed a zone, on a machine without any.
func (s *store) noteZones(e effects, err error) {
	const unknownZone = 1298
	if (e.mentioned["convert_tz"] || hasCode(err, unknownZone)) && s.cluster.zones == "" {
		s.report("without the package tzdata on this machine, a named time zone of MySQL " + isRefused)
	}
}
