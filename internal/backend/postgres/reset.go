package postgres

// Restoring the initial state after a run, in the cheapest way that the run allows. reset.sql
// restores rows and drops new objects. Any other change needs a restart on restored files.

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/backend/lockstep"
	"github.com/fencepost-sim/fencepost/internal/backend/postgres/install"
)

// reset restores the initial data, and reports whether the server can be used again.
func (s *server) reset() bool {
	const maxRuns = 1000 // the catalogs and the write-ahead log grow with each reset
	if s.runs++; s.altered || s.failure != nil || s.runs >= maxRuns {
		return false
	}
	resetSQL := "select information_schema.fencepost_reset(" + s.written.sql() + ")"
	if s.dropNewDatabases() != nil {
		return false
	}
	results := []string{s.query(resetSQL)}
	for _, d := range s.used {
		if slices.Contains(s.cluster.databases, d) {
			results = append(results, s.valueIn(d.name, resetSQL))
		}
	}
	s.used = nil
	s.written = writtenTables{} // only now, since the reset writes too
	if slices.Contains(results, "schema") {
		s.noteDrops()
	}
	return !slices.Contains(results, "") && s.failure == nil
}

// noteDrops replaces the backends now and then. Each keeps the plans of dropped functions for good,
// and scans them at every change of the catalogs, so each run would be slower than the last.
func (s *server) noteDrops() {
	const runsPerBackend = 16 // a new backend costs as much as the growth over about that many
	s.runsWithDrops++
	if s.runsWithDrops%runsPerBackend == 0 {
		s.dropSpares()
	}
}

// restoreFiles makes dir a copy of the template. Copies keep the template's modification times, so
// only the files that a server has written are copied again.
func (c *Cluster) restoreFiles(dir string) error {
	present, err := lockstep.ListFiles(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for name := range present {
		if c.files[name] == nil {
			if err := os.RemoveAll(dir + name); err != nil {
				return err
			}
		}
	}
	return c.copyFiles(c.files, present, dir)
}

// copyFiles copies files of the template to dir, unless they are present there.
func (c *Cluster) copyFiles(files, present map[string]fs.FileInfo, dir string) (err error) {
	for _, name := range slices.Sorted(maps.Keys(files)) { // a folder precedes its files
		want, have := files[name], present[name]
		if have != nil && (want.IsDir() || have.ModTime().Equal(want.ModTime())) {
			continue
		}
		if want.IsDir() {
			err = os.Mkdir(dir+name, 0o700)
		} else {
			err = cmp.Or(copyFile(c.templateData()+name, dir+name), os.Chtimes(dir+name, want.ModTime(), want.ModTime()))
		}
		if err := cmp.Or(err, install.Chown(dir+name)); err != nil {
			return err
		}
	}
	return nil
}

func copyFile(from, to string) error {
	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, content, 0o600)
}
