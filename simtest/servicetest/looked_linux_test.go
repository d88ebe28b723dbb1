//go:build fencepost_integration

package servicetest_test

// The same for files.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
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

// appending marks a payment, and then writes to a file that stays open.
func appending(name string, write func(*os.File) error) opener {
	return func(w *simtest.World) servicetest.Service {
		path := w.Disk("api").Path(name)
		var file *os.File
		s := onRedis(func(db *redis.Client, _ *http.Request) error {
			if isNew, err := do(db, "sadd", "payments", 17).Bool(); !isNew {
				return err
			}
			return write(file)
		}, "/pay")(w)
		serve := s.Funcs["api"]
		s.Funcs["api"] = func(ctx context.Context, p *simtest.Process) (err error) {
			if file, err = os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600); err != nil {
				return err
			}
			return serve(ctx, p)
		}
		return s
	}
}

func TestFileThatStaysOpenIsComparedUnlessItIsALog(t *testing.T) {
	entry := func(file *os.File) error {
		_, err := fmt.Fprintln(file, "17,100")
		return errors.Join(err, file.Sync())
	}
	line := func(file *os.File) error {
		log.New(file, "", log.LstdFlags).Print("paid")
		return nil
	}
	options := only(faults.Crash)
	for _, name := range []string{"ledger.csv", "ledger.log"} {
		wantFindings(t, options, appending(name, entry), "POST /pay loses file:"+name)
	}
	wantPass(t, options, appending("events.txt", line), "file:events.txt")
	wantPass(t, options, ignoring(appending("events.txt", line), "file:events.txt"), "")
}

func TestFileWhoseWriteMayFailIsOnlyNamed(t *testing.T) {
	noting := appending("requests.txt", func(file *os.File) error {
		fmt.Fprintln(file, "POST /pay")
		return nil
	})
	wantPass(t, only(faults.Crash), noting, "file:requests.txt.content")
	wantPass(t, only(faults.Crash), ignoring(noting, "file:requests.txt.content"), "")
}

func TestLedgerThatIsCutBackAfterAFailedSyncIsStillCompared(t *testing.T) {
	booking := func(w *simtest.World) servicetest.Service {
		path := w.Disk("api").Path("ledger.csv")
		return onRedisFlow(func(*redis.Client, string) error {
			file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
			if err != nil {
				return err
			}
			defer file.Close()
			if booked, err := io.ReadAll(file); err != nil || len(booked) > 0 {
				return err
			}
			_, err = file.WriteString("17,500\n")
			if err = errors.Join(err, file.Sync()); err != nil {
				return errors.Join(err, file.Truncate(0))
			}
			return nil
		}, "/book")(w)
	}
	for _, f := range findingsOf(t, only(faults.IOError), booking) {
		if f.Severity != "not durable" { // it does not sync the folder
			t.Error(f.Story())
		}
	}
}

func TestFileThatGrowsWithoutAnyRequestIsOnlyNamed(t *testing.T) {
	open := func(w *simtest.World) servicetest.Service {
		s := onRedis(func(db *redis.Client, _ *http.Request) error { return do(db, "sadd", "payments", 17).Err() }, "/pay")(w)
		path, serve := w.Disk("api").Path("app.log"), s.Funcs["api"]
		s.Funcs["api"] = func(ctx context.Context, p *simtest.Process) error {
			file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
			if err != nil {
				return err
			}
			go func() {
				for ; ctx.Err() == nil; time.Sleep(3 * time.Second) {
					fmt.Fprintln(file, "still alive")
				}
			}()
			return serve(ctx, p)
		}
		return s
	}
	wantPass(t, likely(faults.Crash), open, "file:app.log")
}

func TestFileThatOnlyAFaultLeavesIsNamed(t *testing.T) {
	refunding := func(name string) opener {
		return func(w *simtest.World) servicetest.Service {
			path := w.Disk("api").Path(name)
			return onRedis(func(db *redis.Client, _ *http.Request) error {
				if err := do(db, "sadd", "payments", 17).Err(); err != nil {
					return errors.Join(err, writeWith(path, os.O_WRONLY, []byte("100")))
				}
				return nil
			}, "/pay")(w)
		}
	}
	for _, name := range []string{"cache/refund", "refund"} {
		wantPass(t, only(faults.LoseReply), refunding(name), "file:"+name)
	}
	wantPass(t, only(faults.LoseReply), ignoring(refunding("refund"), "file:refund"), "")
}

// Its random name has the same pattern as that of the file which it becomes.
func TestTemporaryFileIsKnownByItsUse(t *testing.T) {
	open := onDisk(func(disk simtest.Disk, _ *http.Request) error {
		if stored, _ := filepath.Glob(disk.Path("uploads/*[0-9]")); len(stored) > 0 {
			return nil
		}
		name := disk.Path(fmt.Sprint("uploads/", rand.Uint64()))
		return errors.Join(writeWith(name+".draft", os.O_WRONLY, []byte("image")), os.Rename(name+".draft", name))
	})
	for _, f := range findingsOf(t, likely(faults.Crash), open) {
		if f.Severity != "wrong without a fault" { // two copies can pass the check
			t.Error(f.Story())
		}
	}
}

func TestAnyNumberOfLogsCanBeIgnored(t *testing.T) {
	logging := func(w *simtest.World) servicetest.Service {
		disk := w.Disk("api")
		s := onRedis(func(db *redis.Client, _ *http.Request) error { return do(db, "sadd", "payments", 17).Err() }, "/pay")(w)
		serve := s.Funcs["api"]
		s.Funcs["api"] = func(ctx context.Context, p *simtest.Process) error {
			for _, name := range strings.Fields("access audit debug error slow") {
				if err := os.WriteFile(disk.Path(name+".log"), nil, 0o600); err != nil {
					return err
				}
			}
			return serve(ctx, p)
		}
		return s
	}
	wantPass(t, likely(), logging, "file:slow.log")
	wantPass(t, likely(), ignoring(logging, "file:*.log"), "")
}

func TestRandomNameIsMaskedWhateverItsAlphabet(t *testing.T) {
	const alphabet = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_-_+"
	found := findingsOf(t, likely(faults.Crash), func(w *simtest.World) servicetest.Service {
		disk := w.Disk("api")
		s := api(func(_ *simtest.Process, _ http.ResponseWriter, r *http.Request) error {
			id := make([]byte, 25)
			for i := range id {
				id[i] = alphabet[rand.N(len(alphabet))]
			}
			return writeWith(disk.Path(fmt.Sprintf("images/%s.png", id)), os.O_WRONLY, []byte(r.URL.Path))
		})
		s.Flow = flowOf(posting("/logo", "/icon"))
		return s
	})
	for _, f := range found {
		isMasked := strings.Count(f.Known, "file:") == strings.Count(f.Known, "file:images/*.png")
		if !isMasked || !f.IsMinor || strings.HasPrefix(f.Name, "the start") {
			t.Errorf("%s%s", f.Story(), f.Known)
		}
	}
	if len(found) == 0 {
		t.Error("a repeated upload leaves no second file")
	}
}

func TestRowMustNotNameAFileThatIsGone(t *testing.T) {
	replacing := func(removesLast bool) opener {
		return func(w *simtest.World) servicetest.Service {
			disk := w.Disk("api")
			return onRedisFlow(func(db *redis.Client, step string) error {
				if err := os.WriteFile(disk.Path(step+".png"), []byte(step), 0o600); err != nil {
					return err
				}
				if step == "green" && !removesLast {
					os.Remove(disk.Path("red.png"))
				}
				err := do(db, "hset", "app", "icon", step+".png").Err()
				if step == "green" && err == nil {
					os.Remove(disk.Path("red.png"))
				}
				return err
			}, "/red", "/green")(w)
		}
	}
	for _, removesLast := range []bool{false, true} {
		var harms []string
		for _, f := range findingsOf(t, only(faults.LoseCall), replacing(removesLast)) {
			if strings.Contains(f.FullPlan, "tried-once") {
				harms = append(harms, f.Harms...)
			}
		}
		if (len(harms) == 0) != removesLast {
			t.Errorf("if the old icon is removed last is %t: %q", removesLast, harms)
		}
	}
}
