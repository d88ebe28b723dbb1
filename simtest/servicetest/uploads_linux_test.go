//go:build fencepost_integration

package servicetest_test

// Bodies that end early, and files as a part of the state.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

const uploaded = "the secret report of the year"

func uploading(open opener, contentType, body string) opener {
	return changed(open, func(s *servicetest.Service) {
		s.Requests = []servicetest.Request{{Method: "PUT", URL: "http://api/report", Header: http.Header{"Content-Type": {contentType}}, Body: body}}
	})
}

func onDisk(serve func(disk simtest.Disk, r *http.Request) error) opener {
	return uploading(func(w *simtest.World) servicetest.Service {
		disk := w.Disk("api")
		return api(func(_ *simtest.Process, _ http.ResponseWriter, r *http.Request) error { return serve(disk, r) })
	}, "text/plain", uploaded)
}

func TestPartOfABodyMustNotLookComplete(t *testing.T) {
	var form strings.Builder
	parts := multipart.NewWriter(&form)
	err := errors.Join(parts.WriteField("document", uploaded), parts.WriteField("title", "2026"), parts.Close())
	if err != nil {
		t.Fatal(err)
	}
	storing := func(statusAfterError string) opener {
		return uploading(onRedis(func(db *redis.Client, r *http.Request) error {
			parts, _ := r.MultipartReader()
			part, err := parts.NextPart()
			if err != nil {
				return err
			}
			status := "stored"
			size, err := io.Copy(io.Discard, part)
			if err != nil {
				status = statusAfterError
			}
			return errors.Join(err, do(db, "set", "report", fmt.Sprintf(`{"size": %d, "status": %q}`, size, status)).Err())
		}), parts.FormDataContentType(), form.String())
	}
	wantFindings(t, likely(), storing("stored"), "PUT /report stores a part of its body in redis:report")
	wantFindings(t, likely(), storing("failed"))
}

func TestUploadThatIsRenamedAfterAnErrorIsFound(t *testing.T) {
	renaming := func(checksError bool) opener {
		return onDisk(func(disk simtest.Disk, r *http.Request) error {
			temporary := disk.Path(rand.Text() + ".tmp")
			content, err := io.ReadAll(r.Body)
			if err := os.WriteFile(temporary, content, 0o600); err != nil {
				return err
			}
			if err != nil && checksError {
				return err
			}
			err = errors.Join(err, os.Rename(temporary, disk.Path("report")))
			return errors.Join(err, os.WriteFile(disk.Path("last.log"), nil, 0o600))
		})
	}
	text := printed(t, only(faults.Crash), renaming(false))
	if !strings.Contains(text, "finding 1: PUT /report stores a part of its body in file:report") || strings.Contains(text, "secret") {
		t.Error(text)
	}
	mustContain(t, text, `err = errors.Join(err, os.Rename(`)
	wantFindings(t, only(faults.Crash), renaming(true))
}

func TestFileIsComparedWithoutItsIDsAndTimes(t *testing.T) {
	writing := func(inPlace bool) opener {
		return onDisk(func(disk simtest.Disk, r *http.Request) error {
			path := disk.Path("report")
			if _, err := os.Stat(path); err == nil {
				return nil
			}
			content := fmt.Appendf(nil, `{"id": %q, "at": %q}`, rand.Text(), time.Now().Format(time.RFC3339Nano))
			if inPlace {
				return os.WriteFile(path, content, 0o600)
			}
			temporary := disk.Path("." + rand.Text())
			return errors.Join(os.WriteFile(temporary, content, 0o600), os.Rename(temporary, path))
		})
	}
	if found := findingsOf(t, only(faults.Crash), writing(true)); len(found) != 1 || found[0].IsMinor {
		t.Errorf("%+v", found)
	}
	wantFindings(t, only(faults.Crash), writing(false))
}

func TestAnOpenLogAndTheFilesOfTheStartAreOnlyNamed(t *testing.T) {
	open := func(w *simtest.World) servicetest.Service {
		disk := w.Disk("api")
		var output *os.File
		s := api(func(*simtest.Process, http.ResponseWriter, *http.Request) error {
			_, err := fmt.Fprintln(output, "a request")
			return err
		}, "/pay")
		serve := s.Funcs["api"]
		s.Funcs["api"] = func(ctx context.Context, p *simtest.Process) (err error) {
			if output, err = os.Create(disk.Path("output")); err != nil {
				return err
			}
			return errors.Join(os.WriteFile(disk.Path("life"), fmt.Append(nil, p.Life()), 0o600), serve(ctx, p))
		}
		return s
	}
	report := wantOutcomes(t, only(faults.Crash), open)
	mustContain(t, fmt.Sprint(report.CrashTable.Reference), "cannot be listed: api:life, api:output")
}

// writeWith is os.WriteFile with other flags, which also makes the folder.
func writeWith(path string, flags int, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_CREATE|flags, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	return errors.Join(err, file.Close())
}

func TestNeitherItsNameNorItsFlagsHideABrokenUpload(t *testing.T) {
	const whole = os.O_WRONLY | os.O_TRUNC
	for _, c := range []struct {
		path  string
		flags int
	}{
		{"history/report", whole}, {"uploads/report", os.O_RDWR},
		{"cache/report", whole}, {"uploads/server.log", whole}, {"uploads/report", os.O_WRONLY | os.O_APPEND},
	} {
		open := onDisk(func(disk simtest.Disk, r *http.Request) error {
			content, _ := io.ReadAll(r.Body)
			return writeWith(disk.Path(c.path), c.flags, content)
		})
		options := likely()
		want := "PUT /report stores a part of its body in file:" + c.path
		found := findingsOf(t, options, open)
		if !slices.ContainsFunc(found, func(f simtest.CrashFinding) bool { return f.Name == want }) {
			t.Errorf("%+v: got %+v, want %q", c, found, want)
		}
	}
}

func TestAFolderIsComparedAlthoughAFileIsOpenedForUpdates(t *testing.T) {
	open := onDisk(func(disk simtest.Disk, _ *http.Request) error {
		name := disk.Path("thumbnails/" + rand.Text())
		return errors.Join(writeWith(name, os.O_RDWR, []byte("image")), os.WriteFile(name+".txt", []byte("size"), 0o600))
	})
	if len(findingsOf(t, likely(), open)) == 0 {
		t.Error("there is no finding, although a repeat leaves more files")
	}
}

func TestPartOfABodyThatMayBeInALogIsNamed(t *testing.T) {
	storing := func(checksError bool) opener {
		return uploading(onRedis(func(db *redis.Client, r *http.Request) error {
			content, readErr := io.ReadAll(r.Body)
			if err := do(db, "set", "requests", content).Err(); err != nil {
				return err
			}
			if readErr != nil && checksError {
				return readErr
			}
			return do(db, "set", "status", "stored").Err()
		}), "text/plain", uploaded)
	}
	const name = "PUT /report stores a part of its body in redis:requests"
	wantFindings(t, likely(), storing(false), name)
	wantPass(t, likely(), storing(true), "redis:requests.value")
	wantPass(t, likely(), ignoring(storing(true), "redis:requests.value"), "")
}

func TestTheAnswerShowsWhetherAStepWithOnlyALogHasNoticedABrokenBody(t *testing.T) {
	storing := func(checksError bool) opener {
		return uploading(onRedis(func(db *redis.Client, r *http.Request) error {
			content, readErr := io.ReadAll(r.Body)
			if err := do(db, "set", "requests", content).Err(); err != nil || !checksError {
				return err
			}
			return readErr
		}), "text/plain", uploaded)
	}
	wantFirst(t, likely(), storing(false), "PUT /report stores a part of its body in redis:requests", "stuck")
	wantPass(t, likely(), storing(true), "redis:requests.value")
	wantPass(t, likely(), ignoring(storing(true), "redis:requests.value"), "")
}

func TestFilesOfAProcessOutsideTheServiceAreOnlyNamed(t *testing.T) {
	open := func(w *simtest.World) servicetest.Service {
		path := w.Disk("broker").Path("deliveries")
		w.Go("broker", func(ctx context.Context, _ *simtest.Process) error {
			deliveries := 0
			server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
				deliveries++
				os.WriteFile(path, fmt.Append(nil, deliveries), 0o600)
			})}
			go server.ListenAndServe()
			<-ctx.Done()
			return server.Close()
		})
		return api(func(*simtest.Process, http.ResponseWriter, *http.Request) error {
			answer, err := http.Post("http://broker/events", "", nil)
			if err != nil {
				return err
			}
			return answer.Body.Close()
		}, "/hook")
	}
	report := wantOutcomes(t, likely(), open)
	mustContain(t, fmt.Sprint(report.CrashTable.Reference), "cannot be listed: broker:deliveries")
}
