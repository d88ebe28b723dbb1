//go:build fencepost_integration

package programs

// Twins for failed syncs, reads and closes, slow disks, torn headers, reused PIDs and map order.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

// job returns a world whose program runs work until it succeeds. What it passes to tell reaches
// hear, which says what is wrong with it, if anything.
func job(work func() error, hear func(w *simtest.World) func(string) error) func(*simtest.World) {
	return func(w *simtest.World) {
		wrong, judge := w.Never(nothingWrong), hear(w)
		w.Serve("user.example", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if err := judge(r.URL.Path[1:]); err != nil {
				wrong.Saw(nil, err.Error())
			}
		}))
		w.Exec("job", simtest.Program{Main: func() {
			if err := work(); err != nil {
				fmt.Println(err)
				os.Exit(1)
			}
		}})
	}
}

const nothingWrong = "the user is told nothing wrong"

func tell(text string) {
	for client := (http.Client{Timeout: 5 * time.Second}); ; time.Sleep(time.Second) {
		if response, err := client.Get("http://user.example/" + text); err == nil {
			if response.Body.Close(); response.StatusCode == http.StatusOK {
				return
			}
		}
	}
}

// expecting judges that the program says only this.
func expecting(want string) func(*simtest.World) func(string) error {
	return func(*simtest.World) func(string) error {
		return func(got string) error {
			if got != want {
				return errors.New(got)
			}
			return nil
		}
	}
}

func replace(name string, content []byte) error {
	if err := os.WriteFile(name+".new", content, 0o600); err != nil {
		return err
	}
	if err := syncPath(name + ".new"); err != nil {
		return err
	}
	if err := os.Rename(name+".new", name); err != nil {
		return err
	}
	return syncPath(".")
}

func TestRetryingAFailedSync(t *testing.T) {
	world := func(rewrites bool) func(*simtest.World) {
		return job(func() error {
			file, err := os.OpenFile("record", os.O_CREATE|os.O_WRONLY, 0o600)
			if err != nil {
				return err
			}
			for written := false; ; written = !rewrites {
				if !written {
					if _, err := file.WriteAt([]byte("paid"), 0); err != nil {
						return err
					}
				}
				if file.Sync() == nil {
					tell("stored")
					return nil
				}
			}
		}, func(w *simtest.World) func(string) error {
			w.Finally("the record is stored", func() error {
				if content, err := w.Disk("job").ReadFile("record"); string(content) != "paid" {
					return errors.Join(fmt.Errorf("it is %q", content), err)
				}
				return nil
			})
			return expecting("stored")(w)
		})
	}
	t.Run("faulty", func(t *testing.T) {
		contains(t, twins.Fails(t, "the record is stored", world(false)), "fault io-error", "point=file.sync", "fault power-loss")
	})
	t.Run("whatever the seed", func(t *testing.T) {
		twins.NeedRuntime(t)
		for seed := range uint64(10) {
			report, err := simtest.Explore(simtest.Options{Seed: seed + 1, Budget: time.Hour}, world(false))
			if err != nil || len(report.Failures) == 0 {
				t.Errorf("seed %d finds nothing: %v", seed+1, err)
			}
		}
	})
	t.Run("fixed", func(t *testing.T) { twins.Passes(t, world(true)) })
}

func TestTakingAFailedReadForAMissingFile(t *testing.T) {
	twins.Needs(t, nothingWrong, func(fixed bool) func(*simtest.World) {
		return job(func() error {
			content, err := os.ReadFile("count")
			if fixed && err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			for count := len(content); count < 3; count++ {
				if err := replace("count", bytes.Repeat([]byte("|"), count+1)); err != nil {
					return err
				}
				tell(strconv.Itoa(count + 1))
			}
			return nil
		}, func(*simtest.World) func(string) error {
			highest := ""
			return func(count string) error {
				if highest = max(highest, count); count < highest {
					return fmt.Errorf("%s after %s", count, highest)
				}
				return nil
			}
		})
	}, faults.ReadError)
}

func TestIgnoringTheErrorOfClose(t *testing.T) {
	twins.Needs(t, nothingWrong, func(fixed bool) func(*simtest.World) {
		return job(func() error {
			file, err := os.Create("report")
			if err != nil {
				return err
			}
			for _, part := range []string{"all ", "rows"} {
				if _, err := file.WriteString(part); err != nil {
					return err
				}
			}
			if err := file.Close(); fixed && err != nil {
				return err
			}
			tell("exported")
			return nil
		}, func(w *simtest.World) func(string) error {
			return func(string) error { // at once: the job promises no durability
				content, _ := w.Disk("job").ReadFile("report")
				return expecting("all rows")(w)(string(content))
			}
		})
	}, faults.CloseError)
}

// The writer's lease lasts 200 ms. The faulty one renews it only after a write that was slow.
func TestManyWritesThatOutlastALease(t *testing.T) {
	const lease = 200 * time.Millisecond
	twins.Needs(t, nothingWrong, func(fixed bool) func(*simtest.World) {
		return job(func() error {
			file, err := os.Create("segment")
			renewed, late := time.Now(), false
			for i := 0; i < 50 && err == nil; i++ {
				began := time.Now()
				late = late || began.Sub(renewed) > lease
				if _, err = file.WriteString("record"); fixed {
					began = renewed
				}
				if time.Since(began) > lease/2 {
					renewed = time.Now()
				}
			}
			if late {
				tell("a write began after the lease")
			}
			return err
		}, expecting(""))
	}, faults.SlowDisk)
}

func TestATornHeader(t *testing.T) {
	header := bytes.Repeat([]byte("h"), 4096)
	world := func(fixed, tears bool) func(*simtest.World) {
		return job(func() error {
			content, err := os.ReadFile("db")
			switch {
			case err != nil && !errors.Is(err, fs.ErrNotExist):
				return err
			case len(content) == 0 && fixed:
				return replace("db", header)
			case len(content) == 0:
				return errors.Join(os.WriteFile("db", header, 0o600), syncPath("db"))
			case !bytes.Equal(content, header):
				tell("the header is invalid")
			}
			return nil
		}, func(w *simtest.World) func(string) error {
			if tears {
				w.TearFirstWrites()
			}
			return expecting("")(w)
		})
	}
	twins.Check(t, nothingWrong, world(false, true), world(true, true))
	t.Run("not tried unless the test asks", func(t *testing.T) {
		if reason := twins.Passes(t, world(false, false)).NotTried[faults.TornFirstWrite]; reason != "turned off" {
			t.Errorf("the reason is %q", reason)
		}
	})
}

func TestAPIDFileThatNamesItsReader(t *testing.T) {
	twins.Needs(t, nothingWrong, func(fixed bool) func(*simtest.World) {
		return job(func() error {
			content, _ := os.ReadFile("pid")
			if pid, _ := strconv.Atoi(string(content)); pid > 0 && (!fixed || pid != os.Getpid()) && syscall.Kill(pid, 0) == nil {
				tell("already running")
			}
			if err := replace("pid", []byte(strconv.Itoa(os.Getpid()))); err != nil {
				return err
			}
			time.Sleep(time.Second)
			return os.Remove("pid")
		}, expecting(""))
	}, faults.ReusePID)
}

func TestTwoRangesOverOneMap(t *testing.T) {
	twins.Needs(t, nothingWrong, func(fixed bool) func(*simtest.World) {
		return job(func() error {
			signature := func() string {
				keys := slices.Collect(maps.Keys(map[string]int{"amount": 1, "payee": 2}))
				if fixed {
					slices.Sort(keys)
				}
				return strings.Join(keys, ",")
			}
			signed := signature()
			tell(fmt.Sprint(signature() == signed))
			return nil
		}, expecting("true"))
	}, faults.MapOrder)
}

func TestSyncingAFileAfterItsRename(t *testing.T) {
	renaming := func(sync func(descriptor int) error) func(string) error {
		return func(note string) error {
			if err := replacing(true, false)(note); err != nil {
				return err
			}
			file, err := os.Open("notes")
			if err != nil {
				return err
			}
			return errors.Join(sync(int(file.Fd())), file.Close())
		}
	}
	twins.Check(t, notesSurvive, notes(renaming(syscall.Fdatasync)), notes(renaming(syscall.Fsync)))
}

// Reads add nothing to a journal, so they cannot shift a plan that has no fault there.
func TestReadsLeaveNoTrace(t *testing.T) {
	twins.NeedRuntime(t)
	run := func(reads int, plan string) (*simtest.Report, []error) {
		var failed []error
		report, err := simtest.Explore(simtest.Options{Seed: 1, Plan: plan}, func(w *simtest.World) {
			w.Never(nothingWrong)
			w.Disk("reader").WriteFile("data", []byte("x"))
			path := w.Disk("reader").Path("data")
			w.Go("reader", func(context.Context, *simtest.Process) error {
				failed = nil
				for range reads {
					_, machine := os.ReadFile("doc.go")
					if _, err := os.ReadFile(path); err != nil || machine != nil {
						failed = append(failed, machine, err)
					}
				}
				return nil
			})
		})
		if err != nil {
			t.Fatal(err)
		}
		return report, failed
	}
	none, _ := run(0, "schedule seeded")
	if many, _ := run(100, "schedule seeded"); many.Journal.Hash() != none.Journal.Hash() {
		t.Error("reads change the journal")
	}
	_, failed := run(2, "fault read-error point=file.read")
	if len(failed) != 2 || failed[0] != nil || !errors.Is(failed[1], syscall.EIO) {
		t.Errorf("want one failed read of the disk, and none of the machine; got %v", failed)
	}
}
