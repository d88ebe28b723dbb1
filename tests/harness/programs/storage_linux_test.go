//go:build fencepost_integration

package programs

// Twins for the faults of storage. A server keeps notes on its disk, and a client sends it three.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

const notesSurvive = "acknowledged notes survive"

// notes returns a world whose server calls add for each note. The file has a note on each line.
func notes(add func(note string) error) func(*simtest.World) {
	return func(w *simtest.World) {
		var acknowledged []string
		done := false
		w.Disk("server").WriteFile("notes", []byte("seeded\n"))
		w.Exec("server", simtest.Program{Main: func() {
			var mutex sync.Mutex
			_ = http.ListenAndServe(":80", http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
				mutex.Lock()
				defer mutex.Unlock()
				if err := add(r.URL.Path[1:]); err != nil {
					http.Error(out, "not stored", http.StatusInternalServerError)
				}
			}))
		}})
		w.Go("client", func(context.Context, *simtest.Process) error {
			client := &http.Client{Timeout: 3 * time.Second}
			for _, note := range []string{"first", "second", "third-note"} {
				time.Sleep(3 * time.Second)
				if response, err := client.Post("http://server/"+note, "", nil); err == nil {
					if response.Body.Close(); response.StatusCode == http.StatusOK {
						acknowledged = append(acknowledged, note)
					}
				}
			}
			done = true
			return nil
		})
		w.Until(func() bool { return done })
		w.Finally(notesSurvive, func() error {
			content, err := w.Disk("server").ReadFile("notes")
			for _, note := range append(acknowledged, "seeded") {
				if !slices.Contains(strings.Split(string(content), "\n"), note) {
					return errors.Join(fmt.Errorf("%s is not in %q", note, content), err)
				}
			}
			return nil
		})
	}
}

func syncPath(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}

// replacing writes a new file, and renames it.
func replacing(syncFile, syncFolder bool) func(string) error {
	return func(note string) error {
		old, err := os.ReadFile("notes")
		if err != nil {
			return err
		}
		file, err := os.CreateTemp(".", "notes-*")
		if err != nil {
			return err
		}
		if _, err = file.Write(append(old, note+"\n"...)); err == nil && syncFile {
			err = file.Sync()
		}
		if err = errors.Join(err, file.Close()); err == nil {
			err = os.Rename(file.Name(), "notes")
		}
		if err == nil && syncFolder {
			err = syncPath(".")
		}
		return err
	}
}

func rewriting(note string) error {
	old, err := os.ReadFile("notes")
	if err == nil {
		err = os.WriteFile("notes", append(old, note+"\n"...), 0o600)
	}
	return errors.Join(err, syncPath("notes"))
}

// log appends to the file.
type log struct{ repairs, checks bool }

func (l log) add(note string) error {
	if l.repairs { // even a record that reads show whole is lost if its sync has failed
		note = "\n" + note
	}
	file, err := os.OpenFile("notes", os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteString(note + "\n")
	if err = errors.Join(err, file.Sync(), file.Close()); !l.checks {
		return nil
	}
	return err
}

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}

func TestReplacingAFile(t *testing.T) {
	t.Run("in place", func(t *testing.T) {
		contains(t, twins.Fails(t, notesSurvive, notes(rewriting), faults.DiskFull, faults.IOError, faults.PowerLoss),
			"fault crash", "open and truncate notes → ok (storage_linux_test.go:")
	})
	t.Run("without a sync", func(t *testing.T) {
		contains(t, twins.Fails(t, notesSurvive, notes(replacing(false, true))),
			"fault power-loss", "on its disk, notes keeps 0 of its", "needs power-loss")
	})
	t.Run("without a sync of the folder", func(t *testing.T) {
		contains(t, twins.Fails(t, notesSurvive, notes(replacing(true, false))), "fault power-loss", "to notes is undone")
	})
	t.Run("fixed", func(t *testing.T) {
		report := twins.Passes(t, notes(replacing(true, true)))
		for _, kind := range []faults.Kind{faults.PowerLoss, faults.DiskFull, faults.IOError} {
			if report.Tried[kind] == 0 || report.NotSimulated != nil {
				t.Errorf("%s was not tried, or is not simulated: %q", kind, report.NotSimulated)
			}
		}
	})
}

// only returns the violations of a search that has one kind of fault of storage.
func only(t *testing.T, kind faults.Kind, build func(*simtest.World)) string {
	t.Helper()
	twins.NeedRuntime(t)
	others := []faults.Kind{faults.PowerLoss, faults.DiskFull, faults.IOError}
	others = slices.DeleteFunc(others, func(k faults.Kind) bool { return k == kind })
	report, err := simtest.Explore(simtest.Options{Without: others, Budget: time.Hour}, build)
	if err != nil || len(report.Failures) == 0 {
		t.Fatalf("%s finds nothing: %v", kind, err)
	}
	return simtest.Describe(&report.Failures[0])
}

func TestAppendingToALog(t *testing.T) {
	t.Run("ignoring errors", func(t *testing.T) {
		contains(t, twins.Fails(t, notesSurvive, notes(log{repairs: true}.add), faults.DiskFull), "fault io-error", "input/output error")
	})
	t.Run("after a partial record", func(t *testing.T) {
		contains(t, twins.Fails(t, notesSurvive, notes(log{checks: true}.add)), "write")
		contains(t, only(t, faults.DiskFull, notes(log{checks: true}.add)), "fault disk-full", "no space left on device")
		contains(t, only(t, faults.PowerLoss, notes(log{checks: true}.add)), "fault power-loss", "notes keeps")
	})
	t.Run("fixed", func(t *testing.T) { twins.Passes(t, notes(log{repairs: true, checks: true}.add)) })
}

func TestACommandThatSucceedsBeforeItsFileIsDurable(t *testing.T) {
	command := func(syncs bool) func(*simtest.World) {
		return func(w *simtest.World) {
			w.Exec("command", simtest.Program{Main: func() {
				if create("result", "done") != nil || syncs && errors.Join(syncPath("result"), syncPath(".")) != nil {
					os.Exit(1)
				}
			}})
			w.Finally("the result is stored", func() error {
				content, err := w.Disk("command").ReadFile("result")
				if string(content) != "done" {
					return errors.Join(fmt.Errorf("it is %q", content), err)
				}
				return nil
			})
		}
	}
	twins.Check(t, "the result is stored", command(false), command(true))
}

func TestAProgramThatADamagedFileKeepsFromStarting(t *testing.T) {
	server := func(save func(string) error) func(*simtest.World) {
		return func(w *simtest.World) {
			w.Disk("server").WriteFile("notes", []byte("seeded\n"))
			w.Always("nothing bad happens", func() error { return nil })
			w.Exec("server", simtest.Program{Main: func() {
				if content, _ := os.ReadFile("notes"); len(content) == 0 || save("started") != nil {
					fmt.Println("the state is damaged")
					os.Exit(1)
				}
				time.Sleep(time.Hour)
			}})
		}
	}
	twins.Check(t, "every program recovers", server(rewriting), server(replacing(true, true)))
}
