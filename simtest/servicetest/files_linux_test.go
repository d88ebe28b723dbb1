package servicetest_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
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

// A start that has died between the two files fails ever after.
func TestCrashAtAFileShowsItsLineAndWhyTheProgramCannotStart(t *testing.T) {
	text := printed(t, only(faults.Crash), func(w *simtest.World) servicetest.Service {
		schema, version := w.Disk("api").Path("schema"), w.Disk("api").Path("version")
		s := api(func(*simtest.Process, http.ResponseWriter, *http.Request) error { return nil }, "/pay")
		serve := s.Funcs["api"]
		s.Funcs["api"] = func(ctx context.Context, p *simtest.Process) error {
			if _, err := os.Stat(version); err == nil {
				return serve(ctx, p)
			}
			if err := os.Mkdir(schema, 0o700); err != nil {
				fmt.Println("the schema exists in postgres://app:hunter2@db")
				return err
			}
			if err := os.WriteFile(version, nil, 0o600); err != nil {
				return err
			}
			return serve(ctx, p)
		}
		s.Setup = func(_ context.Context, client *http.Client) error {
			_, err := client.Head(s.Requests[0].URL)
			return err
		}
		return s
	})
	mustContain(t, text, "the setup fails", "if api stops at", "  files_linux_test.go:", "the last output, of api: the schema exists")
	if strings.Contains(text, "hunter2") {
		t.Error("the password is printed:", text)
	}
}
