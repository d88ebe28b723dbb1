//go:build fencepost_integration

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
	"time"

	"github.com/redis/go-redis/v9"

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
		"api:audit.log", "file:receipt-*.pdf: 1 new file")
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

// The edit may come before or after the download, and either result is right. Which one the
// reference of their race has depends on the clock.
func TestFlowDoesNotGoOnAfterAnOrderWithSeveralEnds(t *testing.T) {
	names, table := withoutFault(t, func(w *simtest.World) servicetest.Service {
		path := w.Disk("api").Path("log")
		return sendingOnce(flowing{flow: posting("/download", "/edit", "/close"), serve: func(_ context.Context, db *redis.Client, verb string) (string, error) {
			save := func() error {
				own := redis.NewClient(&redis.Options{Addr: db.Options().Addr, DisableIdentity: true})
				defer own.Close()
				return errors.Join(os.WriteFile(path, nil, 0o600), own.Set(context.Background(), "title", verb[1:], 0).Err())
			}
			switch verb {
			case "/download":
				takes := 20*time.Millisecond + time.Duration(min(1, time.Now().Minute()))*2*time.Second
				time.AfterFunc(takes, func() { _ = save() })
			case "/edit":
				return "", save()
			}
			return "", nil
		}})(w)
	})
	if len(names) > 0 {
		t.Error(names, table)
	}
	mustContain(t, table.String(), "not checked: the later requests after these races")
}

// A crash after the truncation leaves the file empty, so every later request is refused.
func TestFileThatACrashEmptiesIsAnImportantFinding(t *testing.T) {
	twin := func(format string, fixed bool) opener {
		return func(w *simtest.World) servicetest.Service {
			name := w.Disk("api").Path("members")
			s := api(func(_ *simtest.Process, out http.ResponseWriter, r *http.Request) error {
				members := `"owner"`
				if r.URL.Path == "/member" {
					if stored, err := os.ReadFile(name); err != nil || len(stored) == 0 {
						http.NotFound(out, r)
						return nil
					}
					members += `, "ada"`
				}
				text := fmt.Appendf(nil, format, members)
				if !fixed {
					return os.WriteFile(name, text, 0o600)
				}
				return errors.Join(os.WriteFile(name+".tmp", text, 0o600), os.Rename(name+".tmp", name))
			})
			s.Setup = flowOf(posting("/owner"))
			s.Flow = flowOf(posting("/member"))
			return s
		}
	}
	options := only(faults.Crash)
	for format, want := range map[string]string{
		`{"members": [%s]}`: "POST /member stops halfway and loses file:members",
		"members: %s":       "POST /member changes file:members",
	} {
		wantFirst(t, options, twin(format, false), want, "stuck")
		wantFindings(t, options, twin(format, true))
	}
}
