// Package diskstate is the store of what programs keep on their disks. It lists the SQLite
// databases and the plain files, and names every other file that a program has written.
package diskstate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
)

// maxNames bounds the tables that are named for each file.
const maxNames = 4

type store struct {
	storage *simdisk.Storage
	files   *Files
	// databases has the latest reading of each, by its path.
	databases map[string]*database
}

// Store returns the store of one run's disks. It reads them outside the simulation, where it uses
// none of the run's random numbers, goroutines and time.
func Store(storage *simdisk.Storage, files *Files) state.Store {
	s := &store{storage: storage, files: files, databases: map[string]*database{}}
	return state.Store{Name: "the disks", List: s.list, Unlisted: s.unlisted, Held: s.held}
}

func (s *store) held() (held []state.Hold) {
	hooks.Runtime.Outside(func() {
		for _, file := range s.storage.List() {
			if file.OnDisk && simdisk.HasSQLiteWriter(file.Path) {
				id := fmt.Sprintln(file.Path, s.storage.SQLiteWrites(file.Path))
				held = append(held, state.Hold{What: state.OpenTransaction, ID: id})
			}
		}
	})
	return held
}

// list gives a database that cannot be read no records, and unlisted names it.
func (s *store) list() (records []state.Record, err error) {
	hooks.Runtime.Outside(func() {
		files := s.storage.List()
		for _, file := range files {
			if db := s.read(file); db != nil {
				records = append(records, db.records...)
			}
		}
		for _, file := range s.plain(files) {
			record, readErr := recordOf(file)
			records = append(records, record)
			err = cmp.Or(err, readErr)
		}
	})
	return records, err
}

// plain returns the files that are compared as such.
func (s *store) plain(files []simdisk.Listed) []simdisk.Listed {
	if s.files == nil {
		return nil
	}
	return s.files.compared(withoutDatabases(files))
}

func withoutDatabases(files []simdisk.Listed) []simdisk.Listed {
	ofDatabase := map[string]bool{}
	for _, file := range files {
		if file.OnDisk && hasHeader(file.Path) {
			for _, suffix := range []string{"", journalSuffix, walSuffix, indexSuffix} {
				ofDatabase[file.Path+suffix] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(files), func(file simdisk.Listed) bool { return ofDatabase[file.Path] })
}

func (s *store) unlisted() (all []string) {
	hooks.Runtime.Outside(func() {
		byHost := s.unlistedByHost()
		for _, host := range slices.Sorted(maps.Keys(byHost)) {
			for _, name := range byHost[host] {
				all = append(all, fmt.Sprintf("%s:%s", host, name))
			}
		}
	})
	return all
}

// unlistedByHost puts the databases first, since they matter most.
func (s *store) unlistedByHost() map[string][]string {
	files := s.storage.List()
	byHost := map[string][]string{}
	var tables []string
	for _, file := range files {
		db := s.read(file)
		if db == nil {
			continue
		}
		gaps := slices.Concat(db.gaps, mergedTables(tables, db.tables))
		tables = append(tables, db.tables...)
		for _, gap := range gaps {
			byHost[file.Host] = append(byHost[file.Host], fmt.Sprintf("%s (%s)", state.General(file.Name), gap))
		}
	}
	others := map[string][]string{}
	for _, file := range s.files.leftOut(files) {
		others[file.Host] = append(others[file.Host], state.General(file.Name))
	}
	for host, names := range others {
		slices.Sort(names)
		byHost[host] = append(byHost[host], slices.Compact(names)...)
	}
	return byHost
}

// mergedTables returns the gap of a database with tables that an earlier one has too. Such tables
// are one source, since a name with its file would change whenever a backup or a replica appears.
func mergedTables(earlier, own []string) (gaps []string) {
	merged := slices.DeleteFunc(slices.Clone(own), func(table string) bool { return !slices.Contains(earlier, table) })
	if len(merged) == 0 {
		return nil
	}
	if len(merged) > maxNames {
		merged = append(merged[:maxNames], "another table")
	}
	return []string{"which file has a row of " + strings.Join(merged, " or ")}
}
