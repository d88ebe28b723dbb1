//go:build fencepost_integration

package servicetest_test

// The faults of the disk under plain files.

import (
	"crypto/rand"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// saver replaces a file by a temporary one. The zero value is correct.
type saver struct{ ignoresWriteError, skipsSync, skipsFolder bool }

func (s saver) save(path, text string) error {
	file, err := os.Create(path + rand.Text() + ".tmp")
	if err != nil {
		return err
	}
	defer file.Close()
	if _, err := file.WriteString(text); err != nil && !s.ignoresWriteError {
		return err
	}
	if !s.skipsSync {
		if err := file.Sync(); err != nil {
			return err
		}
	}
	if err := os.Rename(file.Name(), path); err != nil || s.skipsFolder {
		return err
	}
	folder, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(folder.Sync(), folder.Close())
}

// saving has a step for each path, which saves the file of that name. The start has made "notes".
func saving(save func(path, text string) error, paths ...string) opener {
	return func(w *simtest.World) servicetest.Service {
		disk := w.Disk("api")
		disk.WriteFile("notes", []byte("the old notes"))
		s := api(func(_ *simtest.Process, _ http.ResponseWriter, r *http.Request) error {
			return save(disk.Path(r.URL.Path[1:]), strings.Repeat("a line\n", 20))
		})
		s.Flow = flowOf(posting(paths...))
		return s
	}
}

func TestIgnoredErrorOfTheDiskIsFound(t *testing.T) {
	faulty := saving(saver{ignoresWriteError: true}.save, "/report")
	for _, options := range []simtest.Options{likely(faults.DiskFull), only(faults.IOError)} {
		found := wantFirst(t, options, faulty, "POST /report changes file:report", "told success")
		mustContain(t, found.Story(), "failed call to disk")
	}
	wantNoFinding(t, saving(saver{}.save, "/report", "/notes"))
}

func TestMissingSyncIsOneMinorFinding(t *testing.T) {
	options := likely(faults.Crash, faults.PowerLoss)
	for _, faulty := range []saver{{skipsSync: true}, {skipsFolder: true}} {
		open := saving(faulty.save, "/report", "/photo")
		found := findingsOf(t, options, open)
		if len(found) != 1 || found[0].Severity != "not durable" || !found[0].IsMinor {
			t.Fatalf("%+v: got %d findings, want a minor one of the class not durable:\n%s", faulty, len(found), printed(t, options, open))
		}
		mustContain(t, found[0].Name, "a power loss after POST /report affects file:report", "a power loss after POST /photo affects file:photo")
		wantFindings(t, options, knowing(found, open))
		wantFindings(t, options, approving(found, open))
		wantFindings(t, likely(faults.PowerLoss), open) // a test without crashes expects none
	}
}

func TestFailedWriteInPlaceDestroysTheFile(t *testing.T) {
	inPlace := saving(func(path, text string) error { return os.WriteFile(path, []byte(text), 0o600) }, "/notes")
	options := likely(faults.IOError)
	wantFirst(t, options, inPlace, "POST /notes stops halfway and loses file:notes", "stuck")
}
