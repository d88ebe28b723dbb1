package servicetest_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

func TestWrittenFilesAreNamedAsNotChecked(t *testing.T) {
	shared := t.TempDir()
	report := wantOutcomes(t, only(), func(w *simtest.World) servicetest.Service {
		disk := w.Disk("api")
		disk.WriteFile("config.yaml", nil)
		disk.WriteFile("shop.db", []byte("SQLite format 3\x00"))
		paths := []string{disk.Path("/tmp/" + rand.Text()), disk.Path("/tmp/" + rand.Text()), filepath.Join(shared, "audit.log")}
		for _, name := range []string{"receipt-17.pdf", "x", "y"} {
			paths = append(paths, disk.Path(name))
		}
		return api(func(*simtest.Process, http.ResponseWriter, *http.Request) (err error) {
			for _, path := range paths {
				err = errors.Join(err, os.WriteFile(path, []byte("paid"), 0o644))
			}
			return err
		}, "/pay")
	})
	mustContain(t, fmt.Sprint(report.CrashTable.Reference), "cannot be listed: api:shop.db (database/sql has no SQLite driver), "+
		"api:/tmp/*, api:audit.log, api:receipt-*.pdf, and more files of api")
}

func TestManyWritesToAFileAreNoSpin(t *testing.T) {
	wantOutcomes(t, only(), func(w *simtest.World) servicetest.Service {
		path := w.Disk("api").Path("export")
		s := api(func(*simtest.Process, http.ResponseWriter, *http.Request) error {
			file, err := os.Create(path)
			for range 2000 {
				_, _ = file.WriteString("a line\n")
			}
			return errors.Join(err, file.Close())
		}, "/export")
		s.WellBehaved = true
		return s
	})
}
